-- Materialized views: statements, what they show, what the schema says.
CREATE TYPE u (a int);
CREATE TABLE t (k int, c int, v int, w text, l list<int>, "Up" text, d duration, s int, PRIMARY KEY (k, c));
INSERT INTO t (k, c, v, w, l) VALUES (1, 1, 5, 'a', [1]);
INSERT INTO t (k, c, v, w) VALUES (1, 2, 6, 'b');
INSERT INTO t (k, c, w) VALUES (1, 3, 'no v');
INSERT INTO t (k, c, v, w) VALUES (2, 1, 5, 'c');
INSERT INTO t (k, c, v, w) VALUES (2, 2, 5, 'd');
CREATE MATERIALIZED VIEW by_v AS SELECT * FROM t WHERE v IS NOT NULL AND k IS NOT NULL AND c IS NOT NULL PRIMARY KEY (v, k, c);
--@ sleep 2
SELECT * FROM by_v WHERE v = 5;
SELECT k, c, w FROM by_v WHERE v = 5 AND k = 2;
SELECT k, c FROM by_v WHERE v = 5 AND k >= 1 AND k < 2;
SELECT k, c FROM by_v WHERE v = 5 ORDER BY k DESC;
SELECT k, c FROM by_v WHERE v IN (5, 6);
SELECT v, k, c FROM by_v;
SELECT count(*) FROM by_v;
SELECT v, count(*), max(w) FROM by_v GROUP BY v;
SELECT DISTINCT v FROM by_v;
SELECT k, c FROM by_v WHERE v = 5 LIMIT 2;
SELECT v, k, c FROM by_v PER PARTITION LIMIT 1;
SELECT k, c FROM by_v WHERE w = 'd';
SELECT k, c FROM by_v WHERE w = 'd' ALLOW FILTERING;
SELECT JSON w, l FROM by_v WHERE v = 5 AND k = 1;
SELECT token(v), k FROM by_v WHERE token(v) > -9223372036854775808;
--@ page 1
SELECT k, c FROM by_v WHERE v = 5;
--@ page 2
SELECT v, k, c FROM by_v;
SELECT nosuch FROM by_v;
--@ prepare
--@ execute int:6
SELECT w FROM by_v WHERE v = ?;
-- It follows the base
UPDATE t SET v = 7 WHERE k = 1 AND c = 1;
DELETE FROM t WHERE k = 2 AND c = 2;
DELETE v FROM t WHERE k = 1 AND c = 2;
--@ sleep 1
SELECT v, k, c, w FROM by_v;
-- Conditions, chosen columns, orders
CREATE MATERIALIZED VIEW some AS SELECT k, c, w FROM t WHERE k = 1 AND c > 1 AND w IS NOT NULL PRIMARY KEY (w, k, c) WITH CLUSTERING ORDER BY (k DESC, c ASC) AND comment = 'some';
--@ sleep 2
SELECT * FROM some;
CREATE MATERIALIZED VIEW IF NOT EXISTS some AS SELECT * FROM t WHERE k IS NOT NULL AND c IS NOT NULL PRIMARY KEY (c, k);
CREATE MATERIALIZED VIEW some AS SELECT * FROM t WHERE k IS NOT NULL AND c IS NOT NULL PRIMARY KEY (c, k);
-- What is refused
CREATE MATERIALIZED VIEW x AS SELECT * FROM nosuch WHERE k IS NOT NULL PRIMARY KEY (k);
CREATE MATERIALIZED VIEW nosuch.x AS SELECT * FROM nosuch.t WHERE k IS NOT NULL PRIMARY KEY (k);
CREATE MATERIALIZED VIEW t AS SELECT * FROM t WHERE k IS NOT NULL AND c IS NOT NULL PRIMARY KEY (c, k);
CREATE MATERIALIZED VIEW x AS SELECT * FROM by_v WHERE k IS NOT NULL AND c IS NOT NULL PRIMARY KEY (c, k);
CREATE MATERIALIZED VIEW x AS SELECT k, c, nosuch FROM t WHERE k IS NOT NULL AND c IS NOT NULL PRIMARY KEY (c, k);
CREATE MATERIALIZED VIEW x AS SELECT k, c FROM t WHERE k IS NOT NULL AND c IS NOT NULL AND v IS NOT NULL PRIMARY KEY (v, k, c);
CREATE MATERIALIZED VIEW x AS SELECT * FROM t WHERE k IS NOT NULL AND c IS NOT NULL PRIMARY KEY (c, k, k);
CREATE MATERIALIZED VIEW x AS SELECT * FROM t WHERE k IS NOT NULL AND c IS NOT NULL PRIMARY KEY (c);
CREATE MATERIALIZED VIEW x AS SELECT * FROM t WHERE k IS NOT NULL AND c IS NOT NULL AND v IS NOT NULL AND w IS NOT NULL PRIMARY KEY (v, w, k, c);
CREATE MATERIALIZED VIEW x AS SELECT * FROM t WHERE k IS NOT NULL AND c IS NOT NULL PRIMARY KEY (v, k, c);
CREATE MATERIALIZED VIEW x AS SELECT * FROM t WHERE k IS NOT NULL AND c IS NOT NULL AND l IS NOT NULL PRIMARY KEY (l, k, c);
CREATE MATERIALIZED VIEW x AS SELECT * FROM t WHERE k IS NOT NULL AND c IS NOT NULL AND d IS NOT NULL PRIMARY KEY (d, k, c);
CREATE MATERIALIZED VIEW x AS SELECT * FROM t WHERE k IS NOT NULL AND c IS NOT NULL AND w = 'a' PRIMARY KEY (c, k);
CREATE MATERIALIZED VIEW x AS SELECT * FROM t WHERE k IS NOT NULL AND c IS NOT NULL PRIMARY KEY (c, k) WITH default_time_to_live = 10;
CREATE MATERIALIZED VIEW x AS SELECT * FROM t WHERE k IS NOT NULL AND c IS NOT NULL PRIMARY KEY (c, k) WITH nosuch = 10;
CREATE MATERIALIZED VIEW x AS SELECT * FROM t WHERE k IS NOT NULL AND c IS NOT NULL AND v IS NOT NULL PRIMARY KEY (v, k, c) WITH CLUSTERING ORDER BY (c ASC);
CREATE MATERIALIZED VIEW x AS SELECT * FROM t WHERE token(k) > 5 AND c IS NOT NULL PRIMARY KEY (c, k);
CREATE TABLE st (k int, c int, s int static, v int, PRIMARY KEY (k, c));
CREATE MATERIALIZED VIEW x AS SELECT * FROM st WHERE k IS NOT NULL AND c IS NOT NULL PRIMARY KEY (c, k);
CREATE TABLE n (k int PRIMARY KEY, n counter);
CREATE MATERIALIZED VIEW x AS SELECT * FROM n WHERE k IS NOT NULL PRIMARY KEY (k);
CREATE TABLE gc (k int PRIMARY KEY, v int) WITH gc_grace_seconds = 0;
CREATE MATERIALIZED VIEW x AS SELECT * FROM gc WHERE k IS NOT NULL AND v IS NOT NULL PRIMARY KEY (v, k);
-- Other statements and views
INSERT INTO by_v (v, k, c) VALUES (1, 1, 1);
UPDATE by_v SET w = 'x' WHERE v = 1 AND k = 1 AND c = 1;
DELETE FROM by_v WHERE v = 1;
TRUNCATE by_v;
DROP TABLE by_v;
DROP TABLE t;
ALTER TABLE by_v ADD x int;
ALTER TABLE t DROP w;
ALTER TABLE t WITH gc_grace_seconds = 0;
SELECT keyspace_name, view_name, base_table_name, include_all_columns, where_clause, comment FROM system_schema.views WHERE keyspace_name = 'golden_views';
SELECT table_name FROM system_schema.tables WHERE keyspace_name = 'golden_views';
SELECT * FROM system_schema.columns WHERE keyspace_name = 'golden_views' AND table_name IN ('by_v', 'some');
DESCRIBE MATERIALIZED VIEW by_v;
DESCRIBE MATERIALIZED VIEW some;
DESCRIBE MATERIALIZED VIEW nosuch;
DESCRIBE TABLE by_v;
DESCRIBE by_v;
DESCRIBE TABLE t;
DESCRIBE TABLES;
DESCRIBE KEYSPACE;
-- ALTER
ALTER MATERIALIZED VIEW some WITH comment = 'other' AND gc_grace_seconds = 5;
ALTER MATERIALIZED VIEW some WITH gc_grace_seconds = 0;
ALTER MATERIALIZED VIEW some WITH default_time_to_live = 5;
ALTER MATERIALIZED VIEW nosuch WITH comment = 'other';
ALTER MATERIALIZED VIEW IF EXISTS nosuch WITH comment = 'other';
SELECT comment, gc_grace_seconds FROM system_schema.views WHERE keyspace_name = 'golden_views' AND view_name = 'some';
ALTER TABLE t ADD added int;
SELECT * FROM by_v WHERE v = 7;
SELECT * FROM some LIMIT 1;
ALTER TABLE t RENAME k TO key;
DESCRIBE MATERIALIZED VIEW by_v;
SELECT key FROM some;
DROP MATERIALIZED VIEW some;
DROP MATERIALIZED VIEW some;
DROP MATERIALIZED VIEW IF EXISTS some;
DROP MATERIALIZED VIEW t;
DROP MATERIALIZED VIEW by_v;
SELECT * FROM by_v;
DROP TABLE t;
-- An empty value is a key of a view, though it cannot be asked for
CREATE TABLE e (k int PRIMARY KEY, v text, i int);
INSERT INTO e (k, v, i) VALUES (1, '', blobAsInt(0x));
CREATE MATERIALIZED VIEW e_v AS SELECT * FROM e WHERE k IS NOT NULL AND v IS NOT NULL PRIMARY KEY (v, k);
CREATE MATERIALIZED VIEW e_i AS SELECT * FROM e WHERE k IS NOT NULL AND i IS NOT NULL PRIMARY KEY (i, k);
INSERT INTO e (k, v, i) VALUES (2, 'x', 1);
INSERT INTO e (k, v) VALUES (3, '');
SELECT * FROM e_v;
SELECT * FROM e_i;
SELECT * FROM e_v LIMIT 1;
SELECT * FROM e_v WHERE v = '';
SELECT token(v), k FROM e_v WHERE token(v) > -9223372036854775808;
SELECT k FROM e_v WHERE token(v) <= 0;
SELECT k FROM e_v WHERE token(v) > 0;
SELECT DISTINCT v FROM e_v;
SELECT v, count(*) FROM e_v GROUP BY v;
SELECT k FROM e_v PER PARTITION LIMIT 1;
UPDATE e SET v = 'y' WHERE k = 1;
SELECT v, k FROM e_v LIMIT 5;
-- What cannot be, in Cassandra's words
CREATE INDEX ON e_v (i);
CREATE TRIGGER x ON e_v USING 'a';
CREATE MATERIALIZED VIEW x AS SELECT * FROM e WHERE k IS NOT NULL AND v = ? PRIMARY KEY (v, k);
CREATE TABLE cart (u text, item text, total decimal static, ver int static, a int static, z int static, PRIMARY KEY (u, item));
CREATE MATERIALIZED VIEW x AS SELECT u, item, total, ver FROM cart WHERE u IS NOT NULL AND item IS NOT NULL PRIMARY KEY (item, u);
CREATE MATERIALIZED VIEW x AS SELECT u, item, z, a FROM cart WHERE u IS NOT NULL AND item IS NOT NULL PRIMARY KEY (item, u);

-- A partition key that is empty is refused only if the SELECT has rows to read.
CREATE TABLE t (k text, c int, d int, v int, PRIMARY KEY (k, c, d));
CREATE TABLE r (k text, c int, v int, PRIMARY KEY (k, c)) WITH CLUSTERING ORDER BY (c DESC);
CREATE TABLE s (k text, c int, s int static, v int, PRIMARY KEY (k, c));
CREATE TABLE i (k text, c int, v int, PRIMARY KEY (k, c));
CREATE INDEX ON i (v) USING 'sai';
CREATE MATERIALIZED VIEW m AS SELECT * FROM r WHERE k IS NOT NULL AND c IS NOT NULL PRIMARY KEY (k, c);
INSERT INTO t (k, c, d, v) VALUES ('a', 1, 1, 1);
INSERT INTO s (k, c, s, v) VALUES ('a', 1, 1, 1);

-- Slices that are empty, and their neighbours that are not.
SELECT * FROM t WHERE k = '' AND c >= 1 AND c < 1;
SELECT * FROM t WHERE k = '' AND c > 1 AND c <= 1;
SELECT * FROM t WHERE k = '' AND c > 1 AND c < 1;
SELECT * FROM t WHERE k = '' AND c >= 2 AND c <= 1;
SELECT * FROM t WHERE k = '' AND c >= 1 AND c <= 1;
SELECT * FROM t WHERE k = '' AND c > 1 AND c < 2;
SELECT * FROM t WHERE k = '' AND c > 2147483647;
SELECT * FROM t WHERE k = '' AND c = 1 AND d >= 1 AND d < 1;
SELECT * FROM t WHERE k = '' AND c IN (1, 2) AND d > 1 AND d < 1;
SELECT * FROM t WHERE k = '' AND (c, d) >= (1, 1) AND (c, d) < (1, 1);
SELECT * FROM t WHERE k = '' AND (c, d) > (1, 1) AND (c) <= (1);
SELECT * FROM t WHERE k = '' AND d >= 1 AND d < 1 ALLOW FILTERING;
SELECT * FROM t WHERE k = '' AND c >= 1 AND c < 1 AND v = 1 ALLOW FILTERING;
SELECT * FROM t WHERE k = '' AND c >= 1 AND c < 1 ORDER BY c DESC;
SELECT * FROM r WHERE k = '' AND c >= 1 AND c < 1;
SELECT * FROM r WHERE k = '' AND c >= 1 AND c < 2;
SELECT * FROM m WHERE k = '' AND c >= 1 AND c < 1;

-- An empty IN.
SELECT * FROM t WHERE k = '' AND c IN ();
SELECT * FROM t WHERE k = '' AND c = 1 AND d IN ();
SELECT * FROM t WHERE k = '' AND (c, d) IN ();
SELECT * FROM t WHERE k = '' AND c = 1 AND d = 1;

-- Several keys, tokens, aggregates, static columns, an index.
SELECT * FROM t WHERE k IN ('', 'a') AND c >= 1 AND c < 1;
SELECT * FROM t WHERE k IN ('', 'a') AND c >= 1;
SELECT * FROM t WHERE k = '' AND token(k) > 5 AND token(k) < 5;
SELECT * FROM t WHERE k IN ('', 'a') AND token(k) = token('a');
SELECT * FROM t WHERE k = '' AND token(k) < 5;
SELECT count(*) FROM t WHERE k = '' AND c >= 1 AND c < 1;
SELECT JSON * FROM t WHERE k = '' AND c >= 1 AND c < 1;
SELECT DISTINCT k FROM t WHERE k = '';
SELECT * FROM s WHERE k = '' AND c >= 1 AND c < 1;
SELECT s FROM s WHERE k = '';
SELECT * FROM s WHERE k = '' AND c IN ();
SELECT v FROM s WHERE k = '' AND c IN ();
SELECT * FROM i WHERE k = '' AND v = 1;
SELECT * FROM i WHERE k = '' AND c >= 1 AND c < 1 AND v = 1;

-- Which of two errors is told.
SELECT * FROM t WHERE k = null AND c >= 1 AND c < 1;
SELECT * FROM t WHERE k = '' AND c >= null;
SELECT * FROM t WHERE k = '' AND c >= 1 AND c < 1 LIMIT 0;
SELECT * FROM t WHERE k = '' AND v = null ALLOW FILTERING;
--@ cl SERIAL
SELECT * FROM t WHERE k = '' AND c >= 1 AND c < 1;
--@ prepare
--@ execute text:'', int:1, int:1
--@ execute text:'', int:1, int:2
SELECT * FROM t WHERE k = ? AND c >= ? AND c < ?;

-- A write checks its key in any case.
DELETE FROM t WHERE k = '' AND c >= 1 AND c < 1;
DELETE FROM t WHERE k = '' AND c IN ();
UPDATE t SET v = 1 WHERE k = '' AND c = 1 AND d IN ();
DELETE FROM t WHERE k IN ('', 'a') AND token(k) = token('a');

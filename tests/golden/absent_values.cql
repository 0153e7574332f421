-- Null, unset and empty values in each place that takes a bind marker. The cases in which Cassandra
-- fails internally, or intended.py names a difference, are left out.
CREATE TYPE pair (a int, b int);
CREATE TABLE t (p int, c int, v int, l list<int>, s set<int>, m map<int, int>, u pair, x tuple<int, int>, PRIMARY KEY (p, c));
INSERT INTO t (p, c, v, l, s, m, u, x) VALUES (1, 1, 1, [1], {1}, {1: 1}, {a: 1, b: 1}, (1, 1));
--@ bind null
--@ bind unset
--@ bind 0x
INSERT INTO t (p, c) VALUES (?, 3);
SELECT JSON * FROM t;
--@ bind null
--@ bind unset
INSERT INTO t (p, c) VALUES (1, ?);
SELECT JSON * FROM t;
--@ bind 0x
INSERT INTO t (p, c) VALUES (1, ?);
SELECT JSON * FROM t;
DELETE FROM t WHERE p = 1;
INSERT INTO t (p, c, v, l, s, m, u, x) VALUES (1, 1, 1, [1], {1}, {1: 1}, {a: 1, b: 1}, (1, 1));
--@ bind null
--@ bind unset
--@ bind 0x
INSERT INTO t JSON ?;
SELECT JSON * FROM t;
--@ bind null
--@ bind unset
--@ bind 0x
INSERT INTO t JSON ? DEFAULT UNSET;
SELECT JSON * FROM t;
--@ bind null
UPDATE t USING TTL ? SET v = 2 WHERE p = 1 AND c = 1;
SELECT JSON * FROM t;
DELETE FROM t WHERE p = 1;
INSERT INTO t (p, c, v, l, s, m, u, x) VALUES (1, 1, 1, [1], {1}, {1: 1}, {a: 1, b: 1}, (1, 1));
--@ bind unset
UPDATE t USING TTL ? SET v = 2 WHERE p = 1 AND c = 1;
SELECT JSON * FROM t;
DELETE FROM t WHERE p = 1;
INSERT INTO t (p, c, v, l, s, m, u, x) VALUES (1, 1, 1, [1], {1}, {1: 1}, {a: 1, b: 1}, (1, 1));
--@ bind 0x
UPDATE t USING TTL ? SET v = 2 WHERE p = 1 AND c = 1;
SELECT JSON * FROM t;
DELETE FROM t WHERE p = 1;
INSERT INTO t (p, c, v, l, s, m, u, x) VALUES (1, 1, 1, [1], {1}, {1: 1}, {a: 1, b: 1}, (1, 1));
--@ bind null
UPDATE t USING TIMESTAMP ? SET v = 2 WHERE p = 1 AND c = 1;
SELECT JSON * FROM t;
--@ bind unset
UPDATE t USING TIMESTAMP ? SET v = 2 WHERE p = 1 AND c = 1;
SELECT JSON * FROM t;
DELETE FROM t WHERE p = 1;
INSERT INTO t (p, c, v, l, s, m, u, x) VALUES (1, 1, 1, [1], {1}, {1: 1}, {a: 1, b: 1}, (1, 1));
--@ bind unset
UPDATE t SET v = ? WHERE p = 1 AND c = 1;
SELECT JSON * FROM t;
--@ bind null
UPDATE t SET v = ? WHERE p = 1 AND c = 1;
SELECT JSON * FROM t;
DELETE FROM t WHERE p = 1;
INSERT INTO t (p, c, v, l, s, m, u, x) VALUES (1, 1, 1, [1], {1}, {1: 1}, {a: 1, b: 1}, (1, 1));
--@ bind 0x
UPDATE t SET v = ? WHERE p = 1 AND c = 1;
SELECT JSON * FROM t;
DELETE FROM t WHERE p = 1;
INSERT INTO t (p, c, v, l, s, m, u, x) VALUES (1, 1, 1, [1], {1}, {1: 1}, {a: 1, b: 1}, (1, 1));
--@ bind unset
--@ bind 0x
UPDATE t SET v = from_json(?) WHERE p = 1 AND c = 1;
SELECT JSON * FROM t;
--@ bind null
UPDATE t SET v = from_json(?) WHERE p = 1 AND c = 1;
SELECT JSON * FROM t;
DELETE FROM t WHERE p = 1;
INSERT INTO t (p, c, v, l, s, m, u, x) VALUES (1, 1, 1, [1], {1}, {1: 1}, {a: 1, b: 1}, (1, 1));
--@ bind unset
UPDATE t SET v = blob_as_int(?) WHERE p = 1 AND c = 1;
SELECT JSON * FROM t;
--@ bind null
UPDATE t SET v = blob_as_int(?) WHERE p = 1 AND c = 1;
SELECT JSON * FROM t;
DELETE FROM t WHERE p = 1;
INSERT INTO t (p, c, v, l, s, m, u, x) VALUES (1, 1, 1, [1], {1}, {1: 1}, {a: 1, b: 1}, (1, 1));
--@ bind 0x
UPDATE t SET v = blob_as_int(?) WHERE p = 1 AND c = 1;
SELECT JSON * FROM t;
DELETE FROM t WHERE p = 1;
INSERT INTO t (p, c, v, l, s, m, u, x) VALUES (1, 1, 1, [1], {1}, {1: 1}, {a: 1, b: 1}, (1, 1));
--@ bind unset
UPDATE t SET v = 1 + (int) ? WHERE p = 1 AND c = 1;
SELECT JSON * FROM t;
--@ bind null
UPDATE t SET v = 1 + (int) ? WHERE p = 1 AND c = 1;
SELECT JSON * FROM t;
DELETE FROM t WHERE p = 1;
INSERT INTO t (p, c, v, l, s, m, u, x) VALUES (1, 1, 1, [1], {1}, {1: 1}, {a: 1, b: 1}, (1, 1));
--@ bind 0x
UPDATE t SET v = 1 + (int) ? WHERE p = 1 AND c = 1;
SELECT JSON * FROM t;
DELETE FROM t WHERE p = 1;
INSERT INTO t (p, c, v, l, s, m, u, x) VALUES (1, 1, 1, [1], {1}, {1: 1}, {a: 1, b: 1}, (1, 1));
--@ bind unset
--@ bind 0x
UPDATE t SET l = ? WHERE p = 1 AND c = 1;
SELECT JSON * FROM t;
--@ bind null
UPDATE t SET l = ? WHERE p = 1 AND c = 1;
SELECT JSON * FROM t;
DELETE FROM t WHERE p = 1;
INSERT INTO t (p, c, v, l, s, m, u, x) VALUES (1, 1, 1, [1], {1}, {1: 1}, {a: 1, b: 1}, (1, 1));
--@ bind null
--@ bind 0x
UPDATE t SET l += ? WHERE p = 1 AND c = 1;
SELECT JSON * FROM t;
--@ bind null
--@ bind unset
--@ bind 0x
UPDATE t SET l = ? + l WHERE p = 1 AND c = 1;
SELECT JSON * FROM t;
--@ bind null
--@ bind unset
--@ bind 0x
UPDATE t SET l -= ? WHERE p = 1 AND c = 1;
SELECT JSON * FROM t;
--@ bind null
--@ bind unset
UPDATE t SET l[?] = 2 WHERE p = 1 AND c = 1;
SELECT JSON * FROM t;
--@ bind unset
UPDATE t SET l[0] = ? WHERE p = 1 AND c = 1;
SELECT JSON * FROM t;
--@ bind null
UPDATE t SET l[0] = ? WHERE p = 1 AND c = 1;
SELECT JSON * FROM t;
DELETE FROM t WHERE p = 1;
INSERT INTO t (p, c, v, l, s, m, u, x) VALUES (1, 1, 1, [1], {1}, {1: 1}, {a: 1, b: 1}, (1, 1));
--@ bind 0x
UPDATE t SET l[0] = ? WHERE p = 1 AND c = 1;
SELECT JSON * FROM t;
DELETE FROM t WHERE p = 1;
INSERT INTO t (p, c, v, l, s, m, u, x) VALUES (1, 1, 1, [1], {1}, {1: 1}, {a: 1, b: 1}, (1, 1));
--@ bind unset
--@ bind 0x
UPDATE t SET l = from_json(?) WHERE p = 1 AND c = 1;
SELECT JSON * FROM t;
--@ bind null
UPDATE t SET l = from_json(?) WHERE p = 1 AND c = 1;
SELECT JSON * FROM t;
DELETE FROM t WHERE p = 1;
INSERT INTO t (p, c, v, l, s, m, u, x) VALUES (1, 1, 1, [1], {1}, {1: 1}, {a: 1, b: 1}, (1, 1));
--@ bind unset
--@ bind 0x
UPDATE t SET s = ? WHERE p = 1 AND c = 1;
SELECT JSON * FROM t;
--@ bind null
UPDATE t SET s = ? WHERE p = 1 AND c = 1;
SELECT JSON * FROM t;
DELETE FROM t WHERE p = 1;
INSERT INTO t (p, c, v, l, s, m, u, x) VALUES (1, 1, 1, [1], {1}, {1: 1}, {a: 1, b: 1}, (1, 1));
--@ bind null
--@ bind unset
--@ bind 0x
UPDATE t SET s += ? WHERE p = 1 AND c = 1;
SELECT JSON * FROM t;
--@ bind null
--@ bind unset
--@ bind 0x
UPDATE t SET s -= ? WHERE p = 1 AND c = 1;
SELECT JSON * FROM t;
--@ bind unset
--@ bind 0x
UPDATE t SET m = ? WHERE p = 1 AND c = 1;
SELECT JSON * FROM t;
--@ bind null
UPDATE t SET m = ? WHERE p = 1 AND c = 1;
SELECT JSON * FROM t;
DELETE FROM t WHERE p = 1;
INSERT INTO t (p, c, v, l, s, m, u, x) VALUES (1, 1, 1, [1], {1}, {1: 1}, {a: 1, b: 1}, (1, 1));
--@ bind null
--@ bind unset
--@ bind 0x
UPDATE t SET m += ? WHERE p = 1 AND c = 1;
SELECT JSON * FROM t;
--@ bind null
--@ bind unset
--@ bind 0x
UPDATE t SET m -= ? WHERE p = 1 AND c = 1;
SELECT JSON * FROM t;
--@ bind null
--@ bind unset
UPDATE t SET m[?] = 2 WHERE p = 1 AND c = 1;
SELECT JSON * FROM t;
--@ bind 0x
UPDATE t SET m[?] = 2 WHERE p = 1 AND c = 1;
SELECT JSON * FROM t;
DELETE FROM t WHERE p = 1;
INSERT INTO t (p, c, v, l, s, m, u, x) VALUES (1, 1, 1, [1], {1}, {1: 1}, {a: 1, b: 1}, (1, 1));
--@ bind unset
UPDATE t SET m[1] = ? WHERE p = 1 AND c = 1;
SELECT JSON * FROM t;
--@ bind null
UPDATE t SET m[1] = ? WHERE p = 1 AND c = 1;
SELECT JSON * FROM t;
DELETE FROM t WHERE p = 1;
INSERT INTO t (p, c, v, l, s, m, u, x) VALUES (1, 1, 1, [1], {1}, {1: 1}, {a: 1, b: 1}, (1, 1));
--@ bind 0x
UPDATE t SET m[1] = ? WHERE p = 1 AND c = 1;
SELECT JSON * FROM t;
DELETE FROM t WHERE p = 1;
INSERT INTO t (p, c, v, l, s, m, u, x) VALUES (1, 1, 1, [1], {1}, {1: 1}, {a: 1, b: 1}, (1, 1));
--@ bind unset
UPDATE t SET u = ? WHERE p = 1 AND c = 1;
SELECT JSON * FROM t;
--@ bind null
UPDATE t SET u = ? WHERE p = 1 AND c = 1;
SELECT JSON * FROM t;
DELETE FROM t WHERE p = 1;
INSERT INTO t (p, c, v, l, s, m, u, x) VALUES (1, 1, 1, [1], {1}, {1: 1}, {a: 1, b: 1}, (1, 1));
--@ bind 0x
UPDATE t SET u = ? WHERE p = 1 AND c = 1;
SELECT JSON * FROM t;
DELETE FROM t WHERE p = 1;
INSERT INTO t (p, c, v, l, s, m, u, x) VALUES (1, 1, 1, [1], {1}, {1: 1}, {a: 1, b: 1}, (1, 1));
--@ bind unset
UPDATE t SET u.a = ? WHERE p = 1 AND c = 1;
SELECT JSON * FROM t;
--@ bind null
UPDATE t SET u.a = ? WHERE p = 1 AND c = 1;
SELECT JSON * FROM t;
DELETE FROM t WHERE p = 1;
INSERT INTO t (p, c, v, l, s, m, u, x) VALUES (1, 1, 1, [1], {1}, {1: 1}, {a: 1, b: 1}, (1, 1));
--@ bind 0x
UPDATE t SET u.a = ? WHERE p = 1 AND c = 1;
SELECT JSON * FROM t;
DELETE FROM t WHERE p = 1;
INSERT INTO t (p, c, v, l, s, m, u, x) VALUES (1, 1, 1, [1], {1}, {1: 1}, {a: 1, b: 1}, (1, 1));
--@ bind null
UPDATE t SET u = {a: ?} WHERE p = 1 AND c = 1;
SELECT JSON * FROM t;
DELETE FROM t WHERE p = 1;
INSERT INTO t (p, c, v, l, s, m, u, x) VALUES (1, 1, 1, [1], {1}, {1: 1}, {a: 1, b: 1}, (1, 1));
--@ bind 0x
UPDATE t SET u = {a: ?} WHERE p = 1 AND c = 1;
SELECT JSON * FROM t;
DELETE FROM t WHERE p = 1;
INSERT INTO t (p, c, v, l, s, m, u, x) VALUES (1, 1, 1, [1], {1}, {1: 1}, {a: 1, b: 1}, (1, 1));
--@ bind unset
UPDATE t SET x = (?, 2) WHERE p = 1 AND c = 1;
SELECT JSON * FROM t;
--@ bind null
UPDATE t SET x = (?, 2) WHERE p = 1 AND c = 1;
SELECT JSON * FROM t;
DELETE FROM t WHERE p = 1;
INSERT INTO t (p, c, v, l, s, m, u, x) VALUES (1, 1, 1, [1], {1}, {1: 1}, {a: 1, b: 1}, (1, 1));
--@ bind 0x
UPDATE t SET x = (?, 2) WHERE p = 1 AND c = 1;
SELECT JSON * FROM t;
DELETE FROM t WHERE p = 1;
INSERT INTO t (p, c, v, l, s, m, u, x) VALUES (1, 1, 1, [1], {1}, {1: 1}, {a: 1, b: 1}, (1, 1));
--@ bind unset
UPDATE t SET x = ? WHERE p = 1 AND c = 1;
SELECT JSON * FROM t;
--@ bind null
UPDATE t SET x = ? WHERE p = 1 AND c = 1;
SELECT JSON * FROM t;
DELETE FROM t WHERE p = 1;
INSERT INTO t (p, c, v, l, s, m, u, x) VALUES (1, 1, 1, [1], {1}, {1: 1}, {a: 1, b: 1}, (1, 1));
--@ bind null
--@ bind unset
DELETE l[?] FROM t WHERE p = 1 AND c = 1;
SELECT JSON * FROM t;
--@ bind null
--@ bind unset
--@ bind 0x
DELETE s[?] FROM t WHERE p = 1 AND c = 1;
SELECT JSON * FROM t;
--@ bind null
--@ bind unset
--@ bind 0x
DELETE m[?] FROM t WHERE p = 1 AND c = 1;
SELECT JSON * FROM t;
--@ bind null
DELETE FROM t USING TIMESTAMP ? WHERE p = 1 AND c = 1;
SELECT JSON * FROM t;
--@ bind unset
DELETE FROM t USING TIMESTAMP ? WHERE p = 1 AND c = 1;
SELECT JSON * FROM t;
DELETE FROM t WHERE p = 1;
INSERT INTO t (p, c, v, l, s, m, u, x) VALUES (1, 1, 1, [1], {1}, {1: 1}, {a: 1, b: 1}, (1, 1));
--@ bind null
BEGIN BATCH USING TIMESTAMP ? DELETE FROM t WHERE p = 1 AND c = 1 APPLY BATCH;
SELECT JSON * FROM t;
--@ bind unset
BEGIN BATCH USING TIMESTAMP ? DELETE FROM t WHERE p = 1 AND c = 1 APPLY BATCH;
SELECT JSON * FROM t;
DELETE FROM t WHERE p = 1;
INSERT INTO t (p, c, v, l, s, m, u, x) VALUES (1, 1, 1, [1], {1}, {1: 1}, {a: 1, b: 1}, (1, 1));
--@ bind null
--@ bind unset
--@ bind 0x
DELETE FROM t WHERE p = ?;
SELECT JSON * FROM t;
--@ bind null
--@ bind unset
--@ bind 0x
DELETE FROM t WHERE p IN ?;
SELECT JSON * FROM t;
--@ bind null
--@ bind unset
--@ bind 0x
DELETE FROM t WHERE p IN (1, ?);
SELECT JSON * FROM t;
--@ bind null
--@ bind unset
--@ bind 0x
DELETE FROM t WHERE p = 1 AND c = ?;
SELECT JSON * FROM t;
--@ bind null
--@ bind unset
--@ bind 0x
DELETE FROM t WHERE p = 1 AND c IN ?;
SELECT JSON * FROM t;
--@ bind null
--@ bind unset
DELETE FROM t WHERE p = 1 AND c IN (1, ?);
SELECT JSON * FROM t;
--@ bind 0x
DELETE FROM t WHERE p = 1 AND c IN (1, ?);
SELECT JSON * FROM t;
DELETE FROM t WHERE p = 1;
INSERT INTO t (p, c, v, l, s, m, u, x) VALUES (1, 1, 1, [1], {1}, {1: 1}, {a: 1, b: 1}, (1, 1));
--@ bind unset
DELETE FROM t WHERE p = 1 AND c > ?;
SELECT JSON * FROM t;
--@ bind 0x
DELETE FROM t WHERE p = 1 AND c > ?;
SELECT JSON * FROM t;
DELETE FROM t WHERE p = 1;
INSERT INTO t (p, c, v, l, s, m, u, x) VALUES (1, 1, 1, [1], {1}, {1: 1}, {a: 1, b: 1}, (1, 1));
--@ bind unset
--@ bind 0x
DELETE FROM t WHERE p = 1 AND c < ?;
SELECT JSON * FROM t;
--@ bind unset
DELETE FROM t WHERE p = 1 AND c > blob_as_int(?);
SELECT JSON * FROM t;
--@ bind 0x
DELETE FROM t WHERE p = 1 AND c > blob_as_int(?);
SELECT JSON * FROM t;
DELETE FROM t WHERE p = 1;
INSERT INTO t (p, c, v, l, s, m, u, x) VALUES (1, 1, 1, [1], {1}, {1: 1}, {a: 1, b: 1}, (1, 1));
--@ bind unset
DELETE FROM t WHERE p = 1 AND (c) > ?;
SELECT JSON * FROM t;
--@ bind null
DELETE FROM t WHERE p = 1 AND (c) > (?);
SELECT JSON * FROM t;
--@ bind 0x
DELETE FROM t WHERE p = 1 AND (c) > (?);
SELECT JSON * FROM t;
DELETE FROM t WHERE p = 1;
INSERT INTO t (p, c, v, l, s, m, u, x) VALUES (1, 1, 1, [1], {1}, {1: 1}, {a: 1, b: 1}, (1, 1));
--@ bind unset
DELETE FROM t WHERE p = 1 AND (c) = ?;
SELECT JSON * FROM t;
--@ bind null
--@ bind unset
--@ bind 0x
DELETE FROM t WHERE p = 1 AND (c) IN ?;
SELECT JSON * FROM t;
--@ bind unset
DELETE FROM t WHERE p = 1 AND (c) IN (?);
SELECT JSON * FROM t;
--@ bind null
--@ bind unset
--@ bind 0x
DELETE FROM t WHERE p = 1 AND c = 1 IF v = ?;
SELECT JSON * FROM t;
--@ bind unset
DELETE FROM t WHERE p = 1 AND c = 1 IF v != ?;
SELECT JSON * FROM t;
--@ bind null
DELETE FROM t WHERE p = 1 AND c = 1 IF v != ?;
SELECT JSON * FROM t;
DELETE FROM t WHERE p = 1;
INSERT INTO t (p, c, v, l, s, m, u, x) VALUES (1, 1, 1, [1], {1}, {1: 1}, {a: 1, b: 1}, (1, 1));
--@ bind 0x
DELETE FROM t WHERE p = 1 AND c = 1 IF v != ?;
SELECT JSON * FROM t;
DELETE FROM t WHERE p = 1;
INSERT INTO t (p, c, v, l, s, m, u, x) VALUES (1, 1, 1, [1], {1}, {1: 1}, {a: 1, b: 1}, (1, 1));
--@ bind null
--@ bind unset
DELETE FROM t WHERE p = 1 AND c = 1 IF v > ?;
SELECT JSON * FROM t;
--@ bind 0x
DELETE FROM t WHERE p = 1 AND c = 1 IF v > ?;
SELECT JSON * FROM t;
DELETE FROM t WHERE p = 1;
INSERT INTO t (p, c, v, l, s, m, u, x) VALUES (1, 1, 1, [1], {1}, {1: 1}, {a: 1, b: 1}, (1, 1));
--@ bind null
--@ bind unset
--@ bind 0x
DELETE FROM t WHERE p = 1 AND c = 1 IF v IN ?;
SELECT JSON * FROM t;
--@ bind null
DELETE FROM t WHERE p = 1 AND c = 1 IF v IN (1, ?);
SELECT JSON * FROM t;
DELETE FROM t WHERE p = 1;
INSERT INTO t (p, c, v, l, s, m, u, x) VALUES (1, 1, 1, [1], {1}, {1: 1}, {a: 1, b: 1}, (1, 1));
--@ bind unset
DELETE FROM t WHERE p = 1 AND c = 1 IF v IN (1, ?);
SELECT JSON * FROM t;
DELETE FROM t WHERE p = 1;
INSERT INTO t (p, c, v, l, s, m, u, x) VALUES (1, 1, 1, [1], {1}, {1: 1}, {a: 1, b: 1}, (1, 1));
--@ bind 0x
DELETE FROM t WHERE p = 1 AND c = 1 IF v IN (1, ?);
SELECT JSON * FROM t;
DELETE FROM t WHERE p = 1;
INSERT INTO t (p, c, v, l, s, m, u, x) VALUES (1, 1, 1, [1], {1}, {1: 1}, {a: 1, b: 1}, (1, 1));
--@ bind null
DELETE FROM t WHERE p = 1 AND c = 1 IF l[?] != 1;
SELECT JSON * FROM t;
--@ bind unset
DELETE FROM t WHERE p = 1 AND c = 1 IF l[0] != ?;
SELECT JSON * FROM t;
--@ bind null
DELETE FROM t WHERE p = 1 AND c = 1 IF l[0] != ?;
SELECT JSON * FROM t;
DELETE FROM t WHERE p = 1;
INSERT INTO t (p, c, v, l, s, m, u, x) VALUES (1, 1, 1, [1], {1}, {1: 1}, {a: 1, b: 1}, (1, 1));
--@ bind 0x
DELETE FROM t WHERE p = 1 AND c = 1 IF l[0] != ?;
SELECT JSON * FROM t;
DELETE FROM t WHERE p = 1;
INSERT INTO t (p, c, v, l, s, m, u, x) VALUES (1, 1, 1, [1], {1}, {1: 1}, {a: 1, b: 1}, (1, 1));
--@ bind null
DELETE FROM t WHERE p = 1 AND c = 1 IF m[?] != 1;
SELECT JSON * FROM t;
--@ bind 0x
DELETE FROM t WHERE p = 1 AND c = 1 IF m[?] != 1;
SELECT JSON * FROM t;
DELETE FROM t WHERE p = 1;
INSERT INTO t (p, c, v, l, s, m, u, x) VALUES (1, 1, 1, [1], {1}, {1: 1}, {a: 1, b: 1}, (1, 1));
--@ bind unset
DELETE FROM t WHERE p = 1 AND c = 1 IF m[1] != ?;
SELECT JSON * FROM t;
--@ bind null
DELETE FROM t WHERE p = 1 AND c = 1 IF m[1] != ?;
SELECT JSON * FROM t;
DELETE FROM t WHERE p = 1;
INSERT INTO t (p, c, v, l, s, m, u, x) VALUES (1, 1, 1, [1], {1}, {1: 1}, {a: 1, b: 1}, (1, 1));
--@ bind 0x
DELETE FROM t WHERE p = 1 AND c = 1 IF m[1] != ?;
SELECT JSON * FROM t;
DELETE FROM t WHERE p = 1;
INSERT INTO t (p, c, v, l, s, m, u, x) VALUES (1, 1, 1, [1], {1}, {1: 1}, {a: 1, b: 1}, (1, 1));
--@ bind 0x
DELETE FROM t WHERE p = 1 AND c = 1 IF s != ?;
SELECT JSON * FROM t;
--@ bind null
DELETE FROM t WHERE p = 1 AND c = 1 IF s != ?;
SELECT JSON * FROM t;
DELETE FROM t WHERE p = 1;
INSERT INTO t (p, c, v, l, s, m, u, x) VALUES (1, 1, 1, [1], {1}, {1: 1}, {a: 1, b: 1}, (1, 1));
--@ bind null
--@ bind 0x
DELETE FROM t WHERE p = 1 AND c = 1 IF s CONTAINS ?;
SELECT JSON * FROM t;
--@ bind null
--@ bind 0x
DELETE FROM t WHERE p = 1 AND c = 1 IF m CONTAINS KEY ?;
SELECT JSON * FROM t;
--@ bind unset
DELETE FROM t WHERE p = 1 AND c = 1 IF u != ?;
SELECT JSON * FROM t;
--@ bind null
DELETE FROM t WHERE p = 1 AND c = 1 IF u != ?;
SELECT JSON * FROM t;
DELETE FROM t WHERE p = 1;
INSERT INTO t (p, c, v, l, s, m, u, x) VALUES (1, 1, 1, [1], {1}, {1: 1}, {a: 1, b: 1}, (1, 1));
--@ bind 0x
DELETE FROM t WHERE p = 1 AND c = 1 IF u != ?;
SELECT JSON * FROM t;
DELETE FROM t WHERE p = 1;
INSERT INTO t (p, c, v, l, s, m, u, x) VALUES (1, 1, 1, [1], {1}, {1: 1}, {a: 1, b: 1}, (1, 1));
--@ bind unset
DELETE FROM t WHERE p = 1 AND c = 1 IF u.a != ?;
SELECT JSON * FROM t;
--@ bind null
DELETE FROM t WHERE p = 1 AND c = 1 IF u.a != ?;
SELECT JSON * FROM t;
DELETE FROM t WHERE p = 1;
INSERT INTO t (p, c, v, l, s, m, u, x) VALUES (1, 1, 1, [1], {1}, {1: 1}, {a: 1, b: 1}, (1, 1));
--@ bind 0x
DELETE FROM t WHERE p = 1 AND c = 1 IF u.a != ?;
SELECT JSON * FROM t;
DELETE FROM t WHERE p = 1;
INSERT INTO t (p, c, v, l, s, m, u, x) VALUES (1, 1, 1, [1], {1}, {1: 1}, {a: 1, b: 1}, (1, 1));
--@ bind null
--@ bind unset
--@ bind 0x
SELECT c FROM t WHERE p = ?;
--@ bind null
--@ bind unset
--@ bind 0x
SELECT c FROM t WHERE p IN ?;
--@ bind null
--@ bind unset
--@ bind 0x
SELECT c FROM t WHERE p IN (1, ?);
--@ bind null
--@ bind unset
--@ bind 0x
SELECT c FROM t WHERE p = 1 AND c = ?;
--@ bind null
--@ bind unset
--@ bind 0x
SELECT c FROM t WHERE p = 1 AND c IN ?;
--@ bind null
--@ bind unset
--@ bind 0x
SELECT c FROM t WHERE p = 1 AND c IN (1, ?);
--@ bind null
--@ bind unset
--@ bind 0x
SELECT c FROM t WHERE p = 1 AND c > ?;
--@ bind null
--@ bind unset
--@ bind 0x
SELECT c FROM t WHERE p = 1 AND c < ?;
--@ bind null
--@ bind unset
--@ bind 0x
SELECT c FROM t WHERE p = 1 AND c > blob_as_int(?);
--@ bind unset
SELECT c FROM t WHERE p = 1 AND (c) > ?;
--@ bind null
--@ bind 0x
SELECT c FROM t WHERE p = 1 AND (c) > (?);
--@ bind unset
SELECT c FROM t WHERE p = 1 AND (c) = ?;
--@ bind null
--@ bind unset
--@ bind 0x
SELECT c FROM t WHERE p = 1 AND (c) IN ?;
--@ bind unset
SELECT c FROM t WHERE p = 1 AND (c) IN (?);
--@ bind null
SELECT c FROM t WHERE token(p) > ?;
--@ bind null
--@ bind unset
--@ bind 0x
SELECT c FROM t WHERE token(p) > token(?);
--@ bind null
--@ bind unset
SELECT c FROM t WHERE p = 1 LIMIT ?;
--@ bind null
--@ bind unset
SELECT c FROM t WHERE p = 1 PER PARTITION LIMIT ?;
--@ bind null
--@ bind unset
--@ bind 0x
SELECT c FROM t WHERE v = ? ALLOW FILTERING;
--@ bind null
--@ bind unset
--@ bind 0x
SELECT c FROM t WHERE v > ? ALLOW FILTERING;
--@ bind null
--@ bind unset
--@ bind 0x
SELECT c FROM t WHERE v IN ? ALLOW FILTERING;
--@ bind null
--@ bind unset
--@ bind 0x
SELECT c FROM t WHERE s CONTAINS ? ALLOW FILTERING;
--@ bind null
--@ bind unset
--@ bind 0x
SELECT c FROM t WHERE m[?] = 1 ALLOW FILTERING;
--@ bind null
--@ bind unset
--@ bind 0x
SELECT c FROM t WHERE m[1] = ? ALLOW FILTERING;
--@ bind null
--@ bind unset
--@ bind 0x
SELECT m[?] FROM t;
--@ bind null
--@ bind unset
--@ bind 0x
SELECT s[?..] FROM t;

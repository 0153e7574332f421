-- Prepared statements with conditions, levels.
--@ versions 5 4 3
CREATE TABLE t (p int, c int, v int, w text, l list<int>, m map<text, int>, PRIMARY KEY (p, c));
--@ prepare
--@ execute int:1, int:1, int:1
--@ execute int:1, int:1, int:2
INSERT INTO t (p, c, v) VALUES (?, ?, ?) IF NOT EXISTS;
--@ prepare
--@ execute int:2, int:1, int:1, int:1
--@ execute int:3, int:1, int:1, int:1
--@ execute int:3, int:1, int:1, null
UPDATE t SET v = ? WHERE p = ? AND c = ? IF v = ?;
--@ prepare
--@ execute int:3, int:1, int:1, [int:1 int:2]
--@ execute int:3, int:1, int:1, null
UPDATE t SET v = ? WHERE p = ? AND c = ? IF v IN ?;
--@ prepare
--@ execute int:3, int:1, int:1, int:7, int:3
--@ execute int:3, int:1, int:1, int:7, null
UPDATE t SET v = ? WHERE p = ? AND c = ? IF v IN (?, ?);
--@ prepare
--@ execute int:3, int:1, int:1, text:'a', int:7
UPDATE t SET v = ? WHERE p = ? AND c = ? IF m[?] = ?;
--@ prepare
--@ execute int:3, int:1, int:1, int:0, int:7
UPDATE t SET v = ? WHERE p = ? AND c = ? IF l[?] = ?;
--@ prepare
--@ execute int:3, int:1, int:1, int:0
UPDATE t SET v = ? WHERE p = ? AND c = ? IF l CONTAINS ?;
--@ prepare
--@ execute int:3, int:1, int:1, text:'a'
UPDATE t SET v = ? WHERE p = ? AND c = ? IF m CONTAINS KEY ?;
--@ prepare
--@ execute int:1, int:1
DELETE FROM t WHERE p = ? AND c = ? IF EXISTS;
--@ prepare
--@ execute int:1, int:1, int:1, int:1, int:2, int:2
BEGIN BATCH INSERT INTO t (p, c, v) VALUES (?, ?, ?) IF NOT EXISTS; INSERT INTO t (p, c, v) VALUES (?, ?, ?); APPLY BATCH;
--@ cl ONE
INSERT INTO t (p, c, v) VALUES (8, 1, 1) IF NOT EXISTS;
--@ cl ANY
INSERT INTO t (p, c, v) VALUES (8, 2, 1) IF NOT EXISTS;
--@ cl SERIAL
INSERT INTO t (p, c, v) VALUES (8, 3, 1) IF NOT EXISTS;
--@ cl LOCAL_SERIAL
UPDATE t SET v = 1 WHERE p = 8 AND c = 1 IF v = 1;
--@ cl SERIAL
INSERT INTO t (p, c, v) VALUES (8, 3, 1);
--@ cl SERIAL
SELECT p, c, v FROM t WHERE p = 8;
--@ cl LOCAL_SERIAL
SELECT p, c, v FROM t WHERE p = 8 AND c = 1;
--@ cl SERIAL
SELECT p, c, v FROM t WHERE p IN (8, 9);
--@ cl SERIAL
SELECT p, c, v FROM t;
--@ cl SERIAL
SELECT count(*) FROM t WHERE p = 8;
--@ cl QUORUM
INSERT INTO t (p, c, v) VALUES (8, 4, 1) IF NOT EXISTS;
--@ cl TWO
INSERT INTO t (p, c, v) VALUES (8, 5, 1) IF NOT EXISTS;
-- Null in the list of IN ? is a column without a value
CREATE TABLE nulls (k int PRIMARY KEY, v int, w int, s frozen<set<int>>);
INSERT INTO nulls (k, v, s) VALUES (0, 3, {1, 2});
INSERT INTO nulls (k, w) VALUES (1, 1);
--@ prepare
--@ execute int:0, [int:1, null, int:3]
--@ execute int:1, [int:1, null, int:3]
--@ execute int:0, [null]
--@ execute int:1, [int:1]
--@ execute int:0, 0x00000002ffffffff
--@ execute int:0, [null, 0x616263]
UPDATE nulls SET w = 2 WHERE k = ? IF v IN ?;
--@ prepare
--@ execute int:0, [null, [int:1, int:2]]
--@ execute int:1, [null, [int:1, int:2]]
UPDATE nulls SET w = 2 WHERE k = ? IF s IN ?;

-- One request writes and deletes the same data.
CREATE TABLE t (p int, c int, v int, m map<int, int>, s set<int> static, PRIMARY KEY (p, c));
CREATE TABLE one (p int PRIMARY KEY, v int);

-- Conditional batches
BEGIN BATCH INSERT INTO t (p, c, v) VALUES (1, 1, 7); DELETE FROM t WHERE p = 1 AND c = 1; DELETE v FROM t WHERE p = 1 AND c = 0 IF v = null; APPLY BATCH;
SELECT c, v, m, s FROM t WHERE p = 1;
BEGIN BATCH DELETE FROM t WHERE p = 2 AND c = 1; INSERT INTO t (p, c, v) VALUES (2, 1, 7); DELETE v FROM t WHERE p = 2 AND c = 0 IF v = null; APPLY BATCH;
SELECT c, v, m, s FROM t WHERE p = 2;
BEGIN BATCH UPDATE t SET v = 7 WHERE p = 3 AND c = 1; DELETE FROM t WHERE p = 3 AND c = 1; DELETE v FROM t WHERE p = 3 AND c = 0 IF v = null; APPLY BATCH;
SELECT c, v, m, s FROM t WHERE p = 3;
BEGIN BATCH DELETE FROM t WHERE p = 4 AND c = 1; UPDATE t SET v = 7 WHERE p = 4 AND c = 1; DELETE v FROM t WHERE p = 4 AND c = 0 IF v = null; APPLY BATCH;
SELECT c, v, m, s FROM t WHERE p = 4;
BEGIN BATCH UPDATE t SET m[1] = 1 WHERE p = 5 AND c = 1; DELETE FROM t WHERE p = 5 AND c = 1; DELETE v FROM t WHERE p = 5 AND c = 0 IF v = null; APPLY BATCH;
SELECT c, v, m, s FROM t WHERE p = 5;
BEGIN BATCH UPDATE t SET v = 7 WHERE p = 6 AND c = 1; DELETE v FROM t WHERE p = 6 AND c = 1; DELETE v FROM t WHERE p = 6 AND c = 0 IF v = null; APPLY BATCH;
SELECT c, v, m, s FROM t WHERE p = 6;
BEGIN BATCH UPDATE t SET m[1] = 1 WHERE p = 7 AND c = 1; DELETE m FROM t WHERE p = 7 AND c = 1; DELETE v FROM t WHERE p = 7 AND c = 0 IF v = null; APPLY BATCH;
SELECT c, v, m, s FROM t WHERE p = 7;
BEGIN BATCH UPDATE t SET m[1] = 1 WHERE p = 8 AND c = 1; DELETE m[1] FROM t WHERE p = 8 AND c = 1; DELETE v FROM t WHERE p = 8 AND c = 0 IF v = null; APPLY BATCH;
SELECT c, v, m, s FROM t WHERE p = 8;
BEGIN BATCH UPDATE t SET m[1] = 1 WHERE p = 9 AND c = 1; UPDATE t SET m = null WHERE p = 9 AND c = 1; DELETE v FROM t WHERE p = 9 AND c = 0 IF v = null; APPLY BATCH;
SELECT c, v, m, s FROM t WHERE p = 9;
BEGIN BATCH UPDATE t SET m[1] = 1 WHERE p = 10 AND c = 1; UPDATE t SET m = {2: 2} WHERE p = 10 AND c = 1; DELETE v FROM t WHERE p = 10 AND c = 0 IF v = null; APPLY BATCH;
SELECT c, v, m, s FROM t WHERE p = 10;
BEGIN BATCH INSERT INTO t (p, c, v) VALUES (11, 1, 7); DELETE FROM t WHERE p = 11 AND c > 0; DELETE v FROM t WHERE p = 11 AND c = 0 IF v = null; APPLY BATCH;
SELECT c, v, m, s FROM t WHERE p = 11;
BEGIN BATCH INSERT INTO t (p, c, v) VALUES (12, 1, 7); DELETE FROM t WHERE p = 12 AND c >= 1 AND c <= 1; DELETE v FROM t WHERE p = 12 AND c = 0 IF v = null; APPLY BATCH;
SELECT c, v, m, s FROM t WHERE p = 12;
BEGIN BATCH INSERT INTO t (p, c, v) VALUES (13, 1, 7); DELETE FROM t WHERE p = 13; DELETE v FROM t WHERE p = 13 AND c = 0 IF v = null; APPLY BATCH;
SELECT c, v, m, s FROM t WHERE p = 13;
BEGIN BATCH UPDATE t SET s = s + {1} WHERE p = 14; DELETE s FROM t WHERE p = 14; DELETE v FROM t WHERE p = 14 AND c = 0 IF v = null; APPLY BATCH;
SELECT c, v, m, s FROM t WHERE p = 14;
BEGIN BATCH UPDATE t SET s = s + {1} WHERE p = 15; DELETE FROM t WHERE p = 15; DELETE v FROM t WHERE p = 15 AND c = 0 IF v = null; APPLY BATCH;
SELECT c, v, m, s FROM t WHERE p = 15;
BEGIN BATCH UPDATE one SET v = 7 WHERE p = 15 IF v = null; DELETE FROM one WHERE p = 15; APPLY BATCH;
SELECT * FROM one WHERE p = 15;

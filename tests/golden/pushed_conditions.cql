-- Conditions and limits that replicas evaluate. Partitions 1 and 2 are longer than the first guess
-- of a limit, and than the rows that are read before an index is searched.
CREATE TABLE t (k int, c int, d int, s int static, a int, b int, f int, tags set<int>,
  PRIMARY KEY (k, c, d));
CREATE INDEX ON t (a) USING 'sai';
CREATE INDEX ON t (b) USING 'sai';
CREATE INDEX ON t (tags) USING 'sai';
CREATE INDEX ON t (s) USING 'sai';
--@ sleep 3
UPDATE t SET s = 1, a = 0, b = 0, f = 0, tags = {0} WHERE k = 1 AND c IN (0, 1, 2, 3)
  AND d IN (0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16, 17, 18, 19, 20, 21, 22, 23);
UPDATE t SET s = 2, a = 0, b = 0, f = 0, tags = {0} WHERE k = 2 AND c IN (0, 1, 2, 3)
  AND d IN (0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15, 16, 17, 18, 19, 20, 21, 22, 23);
UPDATE t SET s = 1, a = 1, b = 1, f = 1, tags = {0, 1} WHERE k IN (3, 4) AND c = 3 AND d IN (1, 2);
UPDATE t SET s = 5 WHERE k = 5;
UPDATE t SET a = 1, tags = tags + {1} WHERE k IN (1, 2) AND c IN (1, 3) AND d IN (4, 20, 21);
UPDATE t SET b = 1, tags = tags + {2} WHERE k IN (1, 2) AND c IN (2, 3) AND d IN (5, 20, 21);
UPDATE t SET f = 1 WHERE k = 1 AND c = 3 AND d IN (21, 22, 23);
UPDATE t SET f = 1 WHERE k = 2 AND c IN (0, 2) AND d = 0;
DELETE FROM t WHERE k = 2 AND c = 3 AND d = 20;
SELECT k, c, d, s FROM t WHERE a = 1 AND b = 1;
--@ page 2
SELECT k, c, d, s FROM t WHERE a = 1 AND b = 1;
SELECT k, c, d, s FROM t WHERE b = 1 AND a = 1 LIMIT 3;
--@ page 2
SELECT k, c, d, s FROM t WHERE b = 1 AND a = 1 LIMIT 3;
SELECT k, c, d, s FROM t WHERE a = 0 AND b = 1;
--@ page 2
SELECT k, c, d, s FROM t WHERE a = 0 AND b = 1;
SELECT k, c, d, s FROM t WHERE a > 0 AND b >= 1;
--@ page 2
SELECT k, c, d, s FROM t WHERE a > 0 AND b >= 1;
SELECT k, c, d, s FROM t WHERE a = 1 AND s = 2;
--@ page 2
SELECT k, c, d, s FROM t WHERE a = 1 AND s = 2;
SELECT k, c, d, s FROM t WHERE s = 1 AND b = 1 AND a = 1;
--@ page 2
SELECT k, c, d, s FROM t WHERE s = 1 AND b = 1 AND a = 1;
SELECT k, c, d, s FROM t WHERE tags CONTAINS 0 AND tags CONTAINS 1 AND tags CONTAINS 2;
--@ page 2
SELECT k, c, d, s FROM t WHERE tags CONTAINS 0 AND tags CONTAINS 1 AND tags CONTAINS 2;
SELECT k, c, d, s FROM t WHERE a = 1 PER PARTITION LIMIT 2;
--@ page 2
SELECT k, c, d, s FROM t WHERE a = 1 PER PARTITION LIMIT 2;
SELECT k, c, d, s FROM t WHERE a = 0 AND b = 0 PER PARTITION LIMIT 2;
--@ page 2
SELECT k, c, d, s FROM t WHERE a = 0 AND b = 0 PER PARTITION LIMIT 2;
SELECT k, c, d, s FROM t WHERE k = 1 AND a > 0;
--@ page 2
SELECT k, c, d, s FROM t WHERE k = 1 AND a > 0;
SELECT k, c, d, s FROM t WHERE k = 2 AND a >= 1 AND b < 2 AND c > 1;
--@ page 2
SELECT k, c, d, s FROM t WHERE k = 2 AND a >= 1 AND b < 2 AND c > 1;
SELECT k, c, d, s FROM t WHERE k = 1 AND a = 1 AND b = 1;
--@ page 2
SELECT k, c, d, s FROM t WHERE k = 1 AND a = 1 AND b = 1;
SELECT k, c, d, s FROM t WHERE k IN (1, 2, 4) AND b IN (1, 7) ALLOW FILTERING;
--@ page 2
SELECT k, c, d, s FROM t WHERE k IN (1, 2, 4) AND b IN (1, 7) ALLOW FILTERING;
SELECT k, c, d, s FROM t WHERE a IN () ALLOW FILTERING;
--@ page 2
SELECT k, c, d, s FROM t WHERE a IN () ALLOW FILTERING;
SELECT k, c, d, s FROM t WHERE f = 1 PER PARTITION LIMIT 1 ALLOW FILTERING;
--@ page 2
SELECT k, c, d, s FROM t WHERE f = 1 PER PARTITION LIMIT 1 ALLOW FILTERING;
SELECT k, c, d, s FROM t WHERE s > 1 PER PARTITION LIMIT 1;
--@ page 2
SELECT k, c, d, s FROM t WHERE s > 1 PER PARTITION LIMIT 1;
SELECT k, c, d, s FROM t WHERE k IN (1, 2, 5) AND f = 1 PER PARTITION LIMIT 2 LIMIT 3
  ALLOW FILTERING;
--@ page 2
SELECT k, c, d, s FROM t WHERE k IN (1, 2, 5) AND f = 1 PER PARTITION LIMIT 2 LIMIT 3
  ALLOW FILTERING;
SELECT k, c, count(*) FROM t GROUP BY k, c PER PARTITION LIMIT 2;
--@ page 2
SELECT k, c, count(*) FROM t GROUP BY k, c PER PARTITION LIMIT 2;
SELECT k, c, d, s FROM t GROUP BY k;
--@ page 2
SELECT k, c, d, s FROM t GROUP BY k;
SELECT k, c, count(*) FROM t WHERE f = 1 GROUP BY k, c PER PARTITION LIMIT 1 ALLOW FILTERING;
--@ page 2
SELECT k, c, count(*) FROM t WHERE f = 1 GROUP BY k, c PER PARTITION LIMIT 1 ALLOW FILTERING;
SELECT k, c, d FROM t WHERE k IN (1, 2, 3, 5) ORDER BY c DESC, d DESC LIMIT 5;
SELECT k, c, d FROM t WHERE k IN (5, 3, 2, 1) ORDER BY c, d LIMIT 4;
SELECT k, c, d FROM t WHERE k IN (1, 2, 3) ORDER BY c DESC, d DESC PER PARTITION LIMIT 2 LIMIT 5;
SELECT k, c, d FROM t WHERE k IN (1, 2, 3) AND f = 1 ORDER BY c, d LIMIT 5 ALLOW FILTERING;
SELECT k, c, count(*) FROM t WHERE k IN (1, 2, 3) GROUP BY k, c ORDER BY c DESC LIMIT 4;
SELECT count(*) FROM t WHERE k IN (1, 2, 3) ORDER BY c DESC LIMIT 1;
CREATE TABLE e (k int, c int, PRIMARY KEY (k, c)) WITH CLUSTERING ORDER BY (c DESC);
BEGIN BATCH INSERT INTO e (k, c) VALUES (1, blob_as_int(0x))
  INSERT INTO e (k, c) VALUES (1, -1)
  INSERT INTO e (k, c) VALUES (1, 1)
  INSERT INTO e (k, c) VALUES (2, 0) APPLY BATCH;
SELECT * FROM e WHERE k IN (1, 2) ORDER BY c DESC LIMIT 1;
SELECT * FROM e WHERE k IN (1, 2) ORDER BY c ASC LIMIT 1;
SELECT * FROM e WHERE k IN (1, 2) ORDER BY c ASC LIMIT 2;

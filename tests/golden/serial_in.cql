-- SELECT with IN on the partition key at SERIAL.
CREATE TABLE t (p int, c int, s int static, v int, PRIMARY KEY (p, c));
UPDATE t SET v = 1 WHERE p IN (1, 3, 5) AND c IN (1, 2, 3);
UPDATE t SET s = 7 WHERE p = 4 IF s = null;
--@ cl SERIAL
SELECT * FROM t WHERE p IN (0, 1, 2, 3, 4, 5, 6);
--@ cl LOCAL_SERIAL
--@ page 2
SELECT * FROM t WHERE p IN (0, 1, 2, 3, 4, 5, 6);
--@ cl SERIAL
--@ page 100
SELECT * FROM t WHERE p IN (0, 1, 2, 3, 4, 5, 6);
--@ cl SERIAL
SELECT * FROM t WHERE p IN (0, 1, 2, 3, 4, 5, 6) LIMIT 4;
--@ cl LOCAL_SERIAL
--@ page 2
SELECT * FROM t WHERE p IN (0, 1, 2, 3, 4, 5, 6) LIMIT 4;
--@ cl SERIAL
--@ page 100
SELECT * FROM t WHERE p IN (0, 1, 2, 3, 4, 5, 6) LIMIT 4;
--@ cl SERIAL
SELECT * FROM t WHERE p IN (0, 1, 2, 3, 4, 5, 6) PER PARTITION LIMIT 1;
--@ cl LOCAL_SERIAL
--@ page 2
SELECT * FROM t WHERE p IN (0, 1, 2, 3, 4, 5, 6) PER PARTITION LIMIT 1;
--@ cl SERIAL
--@ page 100
SELECT * FROM t WHERE p IN (0, 1, 2, 3, 4, 5, 6) PER PARTITION LIMIT 1;
--@ cl SERIAL
SELECT * FROM t WHERE p IN (0, 1, 2, 3, 4, 5, 6) AND c > 2;
--@ cl LOCAL_SERIAL
--@ page 2
SELECT * FROM t WHERE p IN (0, 1, 2, 3, 4, 5, 6) AND c > 2;
--@ cl SERIAL
--@ page 100
SELECT * FROM t WHERE p IN (0, 1, 2, 3, 4, 5, 6) AND c > 2;
--@ cl SERIAL
SELECT DISTINCT p, s FROM t WHERE p IN (0, 1, 2, 3, 4, 5, 6);
--@ cl LOCAL_SERIAL
--@ page 2
SELECT DISTINCT p, s FROM t WHERE p IN (0, 1, 2, 3, 4, 5, 6);
--@ cl SERIAL
--@ page 100
SELECT DISTINCT p, s FROM t WHERE p IN (0, 1, 2, 3, 4, 5, 6);
--@ cl SERIAL
SELECT count(*) FROM t WHERE p IN (0, 1, 2, 3, 4, 5, 6);
--@ cl LOCAL_SERIAL
--@ page 2
SELECT count(*) FROM t WHERE p IN (0, 1, 2, 3, 4, 5, 6);
--@ cl SERIAL
--@ page 100
SELECT count(*) FROM t WHERE p IN (0, 1, 2, 3, 4, 5, 6);
--@ cl SERIAL
SELECT p, count(*) FROM t WHERE p IN (0, 1, 2, 3, 4, 5, 6) GROUP BY p;
--@ cl SERIAL
--@ page 100
SELECT p, count(*) FROM t WHERE p IN (0, 1, 2, 3, 4, 5, 6) GROUP BY p;
--@ cl SERIAL
SELECT * FROM t WHERE p IN (0, 1, 2, 3, 4, 5, 6) ORDER BY c DESC;
--@ cl LOCAL_SERIAL
--@ page 2
SELECT * FROM t WHERE p IN (0, 1, 2, 3, 4, 5, 6) ORDER BY c DESC;
--@ cl SERIAL
--@ page 100
SELECT * FROM t WHERE p IN (0, 1, 2, 3, 4, 5, 6) ORDER BY c DESC;

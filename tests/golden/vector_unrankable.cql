-- An indexed column and a search refuse vectors that are not finite, too large, or zero with cosine.
CREATE TABLE t (k int PRIMARY KEY, v vector<float, 2>, d vector<float, 2>, e vector<float, 2>, plain vector<float, 2>);
CREATE INDEX ON t (v) USING 'sai';
CREATE INDEX ON t (d) USING 'sai' WITH OPTIONS = {'similarity_function': 'dot_product'};
CREATE INDEX ON t (e) USING 'sai' WITH OPTIONS = {'similarity_function': 'euclidean'};
--@ sleep 1
INSERT INTO t (k, v, d, e, plain) VALUES (1, [1, 1], [1, 1], [1, 1], [NaN, Infinity]);
INSERT INTO t (k, v) VALUES (2, [NaN, 1]);
INSERT INTO t (k, v) VALUES (2, [1, Infinity]);
INSERT INTO t (k, d) VALUES (2, [1, -Infinity]);
INSERT INTO t (k, e) VALUES (2, [NaN, NaN]);
INSERT INTO t (k, v) VALUES (2, [2e17, 1]);
INSERT INTO t (k, v) VALUES (2, [0, -0.0]);
INSERT INTO t (k, v) VALUES (2, [1e-30, 0]);
UPDATE t SET v = [NaN, 1] WHERE k = 1;
UPDATE t SET v = [NaN, 1] WHERE k = 1 IF EXISTS;
BEGIN BATCH INSERT INTO t (k, v) VALUES (2, [1, Infinity]); APPLY BATCH;
INSERT INTO t (k, e) VALUES (3, [0, 0]);
INSERT INTO t (k, v) VALUES (4, [-1e-10, 0]);
SELECT k FROM t ORDER BY v ANN OF [NaN, 1] LIMIT 1;
SELECT k FROM t ORDER BY d ANN OF [1, Infinity] LIMIT 1;
SELECT k FROM t ORDER BY e ANN OF [1, -2e17] LIMIT 1;
SELECT k FROM t ORDER BY v ANN OF [0, 0] LIMIT 1;
SELECT k FROM t ORDER BY v ANN OF [1e-30, 0] LIMIT 1;
SELECT k FROM t ORDER BY e ANN OF [0, 0] LIMIT 1;
SELECT k, v, d, e FROM t;

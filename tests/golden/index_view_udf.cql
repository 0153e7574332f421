-- Indexes, views, functions, roles and masks on one table.
CREATE TABLE t (k int PRIMARY KEY, v int, w text);
CREATE INDEX ON t (v);
INSERT INTO t (k, v, w) VALUES (1, 1, 'a');
SELECT * FROM t WHERE v = 1;
CREATE INDEX named ON t (w) USING 'sai';
DESCRIBE INDEX named;
DROP INDEX named;
CREATE MATERIALIZED VIEW mv AS SELECT * FROM t WHERE v IS NOT NULL AND k IS NOT NULL PRIMARY KEY (v, k);
DROP MATERIALIZED VIEW mv;
CREATE FUNCTION f (a int) CALLED ON NULL INPUT RETURNS int LANGUAGE java AS 'return a;';
SELECT f(v) FROM t;
DROP FUNCTION f;
SELECT mask_default(w), mask_null(v), mask_inner(w, 1, 0) FROM t;
LIST ROLES;
CREATE ROLE r;

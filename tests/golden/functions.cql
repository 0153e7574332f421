--@ versions 5 4
-- Scalar functions, their names as columns, and their errors. Values that depend on now are masked.
CREATE TABLE t (k int PRIMARY KEY, ti tinyint, si smallint, i int, b bigint, v varint, f float, d double, e decimal, x text, a ascii, bl blob, u uuid, tu timeuuid, ts timestamp, da date, tm time, du duration, ip inet, bo boolean, l list<int>, s set<int>, m map<text, int>, ld list<double>);
INSERT INTO t (k, ti, si, i, b, v, f, d, e, x, a, bl, u, tu, ts, da, tm, ip, bo, du, l, s, m, ld) VALUES (1, -5, 300, 42, -9000000000, 123456789012345678901234567890, -2.5, 3.7, -12.345, 'text', 'ascii', 0x0102, 550e8400-e29b-41d4-a716-446655440000, e23f1e02-6f5f-11ee-b962-0242ac120002, '2023-10-20 15:30:45.123+0000', '2023-10-20', '15:30:45.123456789', '10.0.0.1', true, 1mo2d3h, [3, 1, 2], {9, 7}, {'a': 1, 'b': 2}, [1.5, 2.5]);
INSERT INTO t (k) VALUES (2);
-- identity and time
--@ mask *
SELECT now(), uuid(), current_timeuuid(), current_timestamp(), current_date(), current_time() FROM t WHERE k = 1;
--@ mask *
SELECT currentTimeUUID(), currentTimestamp(), currentDate(), currentTime() FROM t WHERE k = 1;
SELECT min_timeuuid('2023-10-20 15:30:45+0000'), max_timeuuid(ts), minTimeuuid(ts), maxTimeuuid(1697815845000) FROM t WHERE k = 1;
SELECT to_date(tu), to_date(ts), to_timestamp(tu), to_timestamp(da), to_unix_timestamp(tu), to_unix_timestamp(ts), to_unix_timestamp(da) FROM t WHERE k = 1;
SELECT toDate(tu), toTimestamp(da), toUnixTimestamp(ts) FROM t WHERE k = 1;
SELECT to_date(tu), to_timestamp(da), to_unix_timestamp(ts), min_timeuuid(ts) FROM t WHERE k = 2;
SELECT dateOf(tu) FROM t WHERE k = 1;
SELECT to_date(i) FROM t WHERE k = 1;
SELECT to_date(x) FROM t WHERE k = 1;
SELECT to_date('x') FROM t WHERE k = 1;
SELECT now(1) FROM t WHERE k = 1;
SELECT to_date() FROM t WHERE k = 1;
SELECT to_date(ts, ts) FROM t WHERE k = 1;
SELECT to_date(u) FROM t WHERE k = 1;
SELECT floor(ts, 1h), floor(da, 1mo), floor(tm, 30m), floor(ts, 1d), floor(ts, 7d) FROM t WHERE k = 1;
SELECT floor(tu, 1h) FROM t WHERE k = 1;
SELECT floor(ts, 2h, '2023-10-20 15:00+0000') FROM t WHERE k = 1;
SELECT floor(ts, 1y) FROM t WHERE k = 1;
SELECT floor(da, 1h) FROM t WHERE k = 1;
SELECT floor(tm, 1d) FROM t WHERE k = 1;
SELECT floor(ts, -1h) FROM t WHERE k = 1;
SELECT floor(ts, 2h, '2030-10-20 15:00+0000') FROM t WHERE k = 1;
-- blobs
SELECT int_as_blob(i), bigint_as_blob(b), text_as_blob(x), ascii_as_blob(a), varint_as_blob(v), uuid_as_blob(u), timestamp_as_blob(ts), boolean_as_blob(bo), inet_as_blob(ip) FROM t WHERE k = 1;
SELECT intAsBlob(i), float_as_blob(f), double_as_blob(d), decimal_as_blob(e), smallint_as_blob(si), tinyint_as_blob(ti), date_as_blob(da), time_as_blob(tm), timeuuid_as_blob(tu), duration_as_blob(du) FROM t WHERE k = 1;
SELECT blob_as_int(0x0000002a), blob_as_text(0x616263), blob_as_boolean(0x01), blob_as_bigint(bigint_as_blob(b)), blobAsInt(0x00000001) FROM t WHERE k = 1;
SELECT blob_as_int(bl) FROM t WHERE k = 1;
SELECT blob_as_text(0xff) FROM t WHERE k = 1;
SELECT int_as_blob(x) FROM t WHERE k = 1;
SELECT int_as_blob(null), int_as_blob(i) FROM t WHERE k = 2;
SELECT varchar_as_blob(x), blob_as_varchar(bl) FROM t WHERE k = 1;
SELECT blob_as_blob(bl) FROM t WHERE k = 1;
-- math
SELECT abs(ti), abs(si), abs(i), abs(b), abs(v), abs(f), abs(d), abs(e) FROM t WHERE k = 1;
SELECT exp(i), log(i), log10(i), round(i) FROM t WHERE k = 1;
SELECT exp(f), log(d), log10(d), round(f), round(d), round(e) FROM t WHERE k = 1;
SELECT exp(ti), log10(si), round(b), round(v) FROM t WHERE k = 1;
SELECT abs(i), round(d) FROM t WHERE k = 2;
SELECT abs(x) FROM t WHERE k = 1;
SELECT abs(i, i) FROM t WHERE k = 1;
SELECT abs(-7) FROM t WHERE k = 1;
SELECT abs((int) -7), abs(-7.5) FROM t WHERE k = 1;
SELECT exp(e), log(v) FROM t WHERE k = 1;
-- collections
SELECT map_keys(m), map_values(m), collection_count(l), collection_count(s), collection_count(m) FROM t WHERE k = 1;
SELECT collection_min(l), collection_max(s), collection_sum(l), collection_avg(l), collection_sum(ld), collection_avg(ld) FROM t WHERE k = 1;
SELECT map_keys(m), collection_count(l), collection_min(l), collection_sum(l) FROM t WHERE k = 2;
SELECT map_keys(l) FROM t WHERE k = 1;
SELECT collection_count(i) FROM t WHERE k = 1;
SELECT collection_sum(m) FROM t WHERE k = 1;
SELECT collection_max(m), collection_min(m) FROM t WHERE k = 1;
SELECT collection_count([1, 2, 3]) FROM t WHERE k = 1;
SELECT collection_max((list<int>) [1, 5, 2]) FROM t WHERE k = 1;
-- in terms
INSERT INTO t (k, bl, da) VALUES (3, int_as_blob(5), to_date(min_timeuuid('2020-01-01 00:00+0000')));
SELECT bl, da FROM t WHERE k = 3;
UPDATE t SET i = abs((int) -4) WHERE k = 3;
UPDATE t SET x = int_as_blob(1) WHERE k = 3;
UPDATE t SET i = nosuch(4) WHERE k = 3;
UPDATE t SET i = blob_as_int(0x00000007) WHERE k = blob_as_int(0x00000003);
SELECT i FROM t WHERE k = 3;
SELECT nosuch(i) FROM t;
SELECT system.abs(i) FROM t WHERE k = 1;
SELECT nosuchks.abs(i) FROM t WHERE k = 1;
SELECT ABS(i), "abs"(i), Abs(i) FROM t WHERE k = 1;
SELECT abs(abs(i)) AS twice, int_as_blob(abs(i)) FROM t WHERE k = 1;
SELECT count(abs(i)), max(abs(ti)) FROM t;
-- terms in SELECT
SELECT (int) 5, 'x', (text) 'y', 1.5 FROM t WHERE k = 1;
SELECT (int) 5 AS five, (bigint) 5, (list<int>) [1, 2], (map<text, int>) {'a': 1}, (tuple<int, text>) (1, 'a') FROM t WHERE k = 1;
SELECT 5 FROM t WHERE k = 1;
SELECT [i, k], {i, k}, (i, x), {x: i} FROM t WHERE k = 1;
SELECT true, 0xff, 550e8400-e29b-41d4-a716-446655440000, 1h FROM t WHERE k = 1;
--@ prepare
--@ execute int:4
SELECT (int) ?, abs((int) ?) FROM t WHERE k = 1;
--@ prepare
--@ execute int:3
SELECT (int) ? FROM t WHERE k = 1;
--@ prepare
SELECT abs(?) FROM t WHERE k = 1;
--@ prepare
SELECT ? FROM t WHERE k = 1;
--@ prepare
--@ execute bigint:1000
INSERT INTO t (k, tu) VALUES (4, min_timeuuid(?));
SELECT tu FROM t WHERE k = 4;
-- Vector literals of something else than numbers
CREATE TABLE vectors (k int PRIMARY KEY, v vector<float, 2>);
SELECT similarity_cosine(v, [1.1, 'dog']) FROM vectors;
SELECT similarity_euclidean([1.1, true], v) FROM vectors;
SELECT similarity_dot_product([1.1, 2], [1.1, k]) FROM vectors;

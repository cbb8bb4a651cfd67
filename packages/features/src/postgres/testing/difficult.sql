-- Queries at the edges, where SQLite and PostgreSQL part. The lines are as in ordinary.sql; "fails" means that both give the same code,
-- and "invalid" that PostgreSQL fails and the listener refuses.
SELECT 1 / 0 -- fails
SELECT cpus % 0 FROM machines -- fails
SELECT 'abc'::int -- fails
SELECT app::int FROM machines -- fails
SELECT '1.5'::int -- fails
SELECT id FROM machines WHERE cpus = 'many' -- fails
SELECT id FROM machines WHERE lower(app) = 7 -- fails
SELECT id FROM machines WHERE healthy = 'maybe' -- fails
SELECT secret + 1 FROM machines -- fails
SELECT '2024-02-30'::date -- fails
SELECT (SELECT id FROM machines) -- fails
SELECT app FROM machines, apps -- fails
SELECT "nope" FROM machines -- fails
SELECT 1000::numeric(4, 2) -- fails
SELECT coalesce(cpus, day) FROM machines -- fails
SELECT id FROM machines ORDER BY 3 -- fails
SELECT id FROM machines WHERE cpus = $1 -- fails ["x"]
SELECT 'a' || 1 + 2, -2 ^ 2, 2 * 3 % 4, NOT 1 = 2, 1 < 2 IS NULL, 1 - -1
SELECT 1 UNION SELECT 2 INTERSECT SELECT 3
SELECT count(*) FROM apps a, machines m RIGHT JOIN events e ON e.machine = m.id AND false
SELECT a.app, (SELECT count(*) FROM machines m WHERE m.app = a.app AND cpus > (SELECT min(ms) / 10 FROM events)) FROM apps a
SELECT cpus / 2 AS cpus, count(*) FROM machines GROUP BY cpus
SELECT -memory_mb AS memory_mb FROM machines ORDER BY memory_mb
SELECT -memory_mb AS memory_mb FROM machines ORDER BY memory_mb + 0
SELECT id FROM machines ORDER BY '2'::int, id DESC
SELECT 1 AS a, 2 AS "A", 3 AS a
SELECT "A" FROM (SELECT 1 AS a, 2 AS "A") t
SELECT 1 /* a /* nested */ comment */ + 1
SELECT id FROM machines LIMIT NULL
SELECT NULL = ANY('{}'::int[]), 1 = ANY('{2,NULL}'), 1 = ANY(NULL::int[]), 1 NOT IN (2, NULL)
SELECT 1e15::float8::text, 1e-5::float8::text, 100::float8::text, 1.50::text, '1.50'::numeric::text, 'inf'::float8
SELECT (-0.4)::int, round(-0.4), round(-2.5::float8), 3.5::float8::int, 1e2, .5
SELECT avg(cpus)::text FROM machines -- differs: A numeric has 15 digits
SELECT sum(price)::text, (min(price) * 1.5)::text FROM apps
SELECT upper('straße'), lower('ΟΔΟΣ'), length('😀'), left('😀x', 1), substr('abc', -1, 3), right('abc', -1)
SELECT format('%s|%s', true, 1.50), format('100%%')
SELECT format('%I', 'a b') -- refused
SELECT substring('abc' from 'b.') -- refused
SELECT substring('a12' from '1') -- refused
SELECT 'a b' ~ 'a\bb' -- refused
SELECT 'a.b' ~ '^a\.b$', 'a-b' ~ 'a\-b', ']' ~ '[]]', 'é' ~ '^\w$', E'a\nb' ~ 'a.b', 'a{' ~ 'a{', 'A' ~ '(?i)a', '[' ~ '[a[]'
SELECT 'a\b' LIKE 'a\\b', 'ab' LIKE 'a\b'
SELECT 'x'::char(3) -- refused
SELECT 'yesterday'::date -- refused
SELECT interval '36 hours' -- refused
SELECT now() - created > interval '1 month' FROM machines -- refused
SELECT '2024-01-31'::date + interval '1 month', '1969-12-31 23:59:59.5'::timestamptz, to_timestamp(-0.25)
SELECT '2024-03-01 24:00'::timestamp, '2024-03-01 10:00:00.1234567'::timestamp, '2024-03-01T23:00:00-05:00'::date
SELECT timestamp '2024-03-01' - timestamp '2024-03-02 01:00', timestamp '2024-03-02' - timestamp '2024-03-01'
SELECT timestamp '2024-03-01' + interval '-1 day +02:30', timestamp '2024-03-01' + interval '1.5h' / 2
SELECT extract(week from date '2021-01-03'), extract(isodow from date '2021-01-03'), extract(epoch from interval '1 day')
SELECT day = created::date, day IN (created, '2024-03-01') FROM machines
SELECT day FROM machines UNION SELECT created FROM machines
SELECT CASE WHEN cpus > 2 THEN day ELSE created END FROM machines
SELECT max(day), min(created::timestamp), lag(max(day)) OVER () FROM machines
SELECT nullif(1, 2.0) / 2, coalesce(cpus, 0.5) / 2, CASE WHEN true THEN 1 ELSE 1.5 END / 2 FROM machines
SELECT string_agg(DISTINCT note, '|') FROM machines WHERE id = 'm2'
SELECT (string_to_array('a,b', ','))[0], (string_to_array('a,b', ','))[-1], (string_to_array('a,b', ','))[3]
SELECT '{"a.b":1,"1":2,"c d":3}'::jsonb->>'a.b', '{"1":2}'::jsonb->>'1', '{"c d":3}'::jsonb->>'c d', '[1]'::jsonb->>'0'
SELECT sum(cpus::bigint) / 4 FROM machines -- differs: every integer is a bigint, and so is a sum of them

-- Frames whose start moves
select string_agg(s,',') over (order by i rows 1 preceding) from (values (1,'a'),(2,''),(3,'abc'),(4,'def')) v(i,s)
SELECT i, string_agg(s, d) OVER w FROM (VALUES (1, '', '--'), (2, '', ','), (3, NULL, ''), (4, 'abc', NULL), (5, 'd', '+')) v(i, s, d) WINDOW w AS (ORDER BY i ROWS BETWEEN CURRENT ROW AND 1 FOLLOWING)
SELECT i, sum(f) OVER (ORDER BY i ROWS 1 PRECEDING), avg(f) OVER (ORDER BY i RANGE 1 PRECEDING) FROM (VALUES (1, 1e40::float8), (2, 1e20), (3, 1), (4, 2), (5, 3)) v(i, f)
SELECT i, sum(f) OVER w, avg(f) OVER w FROM (VALUES (1, 1e40), (2, 1e20), (3, 1), (4, NULL), (5, NULL), (6, 0.3)) v(i, f) WINDOW b AS (ORDER BY i), w AS (b GROUPS 1 PRECEDING)
SELECT i, sum(f) OVER (ORDER BY i ROWS 1 PRECEDING) FROM (VALUES (1, 'inf'::float8), (2, 1), (3, 2)) v(i, f)
SELECT id, array_to_string(array_agg(note) OVER w, '|'), count(note) OVER w, min(note) OVER w, bool_or(healthy) OVER w, sum(cpus) OVER w, avg(cpus) OVER w FROM machines WINDOW w AS (ORDER BY id ROWS BETWEEN 2 PRECEDING AND 1 PRECEDING)
SELECT id, sum(load) FILTER (WHERE healthy) OVER (ORDER BY id ROWS 2 PRECEDING EXCLUDE CURRENT ROW), sum(load) OVER (PARTITION BY region ORDER BY id) FROM machines
SELECT string_agg(note, ',') OVER (ORDER BY id DESC) FROM machines
SELECT sum(ms) OVER (ORDER BY id ROWS $1 PRECEDING) FROM events -- refused [3]
SELECT count(*) OVER (ORDER BY at RANGE '5' PRECEDING) FROM events -- refused

-- Offsets
select i, lag(i,-2) over (order by i), lead(i,-2) over (order by i) from generate_series(1,4) i
SELECT i, lag(i, $1) OVER (ORDER BY i), lead(i, $1, 0) OVER (ORDER BY i), lag(i, $2, 0) OVER (ORDER BY i) FROM generate_series(1, 4) i -- [-2, null]
SELECT id, lag(id, 3 - cpus, 'none') OVER (PARTITION BY region ORDER BY id), lead(created, NULL, now()) OVER (ORDER BY id) FROM machines
SELECT nth_value(id, NULL) OVER (ORDER BY id) FROM machines -- refused
SELECT ntile(NULL) OVER (ORDER BY id) FROM machines -- refused

-- Random values
WITH q AS (SELECT random() r FROM generate_series(1, 300)) SELECT count(*) FROM q WHERE r <> r
SELECT count(*) FROM (SELECT random() r FROM generate_series(1, 300)) q WHERE r = r
SELECT count(*) FROM (SELECT random() r FROM machines UNION ALL SELECT random() FROM apps) q WHERE r = r
SELECT count(*) FROM (VALUES (random())) v(r), random() s WHERE r = r AND s = s
WITH q AS (SELECT random() r) SELECT count(DISTINCT (SELECT r FROM q WHERE m.id = m.id)) FROM machines m
WITH q AS (SELECT id, random() r FROM machines) SELECT count(*) FROM q a JOIN q b USING (id, r)
WITH RECURSIVE n (r) AS (SELECT random() UNION ALL SELECT random() FROM n) SELECT r = r FROM n LIMIT 3
SELECT count(*) FROM (SELECT r < lag(r) OVER () AS falls FROM (SELECT random() r FROM generate_series(1, 300) ORDER BY r) a) b WHERE falls
SELECT count(DISTINCT a) FROM (SELECT a FROM generate_series(1, 200) a, generate_series(1, 200) b WHERE random() < 0.5) q
SELECT sum(random()) = sum(random()) FROM machines
SELECT count(*) FROM (SELECT id FROM machines ORDER BY random() LIMIT 2) q
SELECT floor(random() * 2), count(*) FROM machines GROUP BY 1 -- refused
SELECT DISTINCT floor(random() * 2) FROM machines ORDER BY 1 -- refused
SELECT random() BETWEEN 0.2 AND 0.4 -- refused
SELECT lag(id, (random() * 2)::int, '') OVER () FROM machines -- refused
SELECT random() AS r FROM machines WHERE r <> r -- invalid
SELECT 'random()' || app, count(*) FROM machines GROUP BY 1

-- NULL and empty arguments
SELECT chr(NULL::int), chr(128512), ascii(''), ascii(NULL), ascii('😀'), replace('a', '', NULL), replace('aba', 'a', '$&')
SELECT chr(0) -- fails
SELECT chr(-1) -- fails
SELECT chr(55296) -- fails
SELECT substr(''::bytea, 1, 1), substr('abc'::bytea, -1, 3), substr('abc'::bytea, 0), substr('abc'::bytea, 9), substr('abc'::bytea, NULL)
SELECT substr('abc'::bytea, 2, -1) -- fails
SELECT format(''), format('%s', ''), format('%s', NULL), to_char(now(), ''), array_to_string(string_to_array('abc', NULL), '|')
SELECT format('%s %s', 1) -- fails
SELECT split_part('a,b', ',', 0) -- fails
SELECT (parse_ident(''))[1] -- fails
SELECT ''::uuid -- fails
SELECT '{A0EEBC999C0B4EF8BB6D6BB9BD380A11}'::uuid::text
SELECT string_agg(DISTINCT region, NULL), string_agg('', '') FROM machines
SELECT pg_get_userbyid(NULL), pg_table_is_visible(NULL), pg_encoding_to_char(NULL)
SELECT count(*) FROM generate_series(1, 3, NULL)
SELECT NULL::int / 0, NULL::float8 / 0, NULL::numeric % 0

-- Keys of JSON
SELECT '{"a":1}'::jsonb->>'$.a' -- differs: is a path
SELECT '{"$.a":1}'::jsonb->>'$.a', j->>'$', j->>'$ref', j->>'', j->>'[0]', j->>'a"b', j->>'a\b', j->>'length', j->>0 FROM (SELECT '{"$":4,"a":1,"$ref":2,"":3,"[0]":5,"a\"b":6,"a\\b":7}'::jsonb) v(j)
SELECT '{"a":[7]}'::jsonb->'a'->>'[0]', '[7]'::jsonb->>'length', '[7]'::jsonb->>-2, '[]'::jsonb->>0, '"a"'::jsonb->>'a', '[[1, 2], {"a": ","}, 1.50 ]'::jsonb->>-1
SELECT '{"a":1,"a":2}'::jsonb->>'a', '{"a":{"b":1},"\u0061":{"b":2},"c":"a"}'::json->'a'->>'b', '{"a":12345678901234567890}'::jsonb->>'a'
SELECT meta->>$1 FROM machines -- ["$ref"]
SELECT '{a:1}'::json->>'a' -- fails
SELECT ('[1,' || ']')::jsonb IS NULL -- fails
SELECT $1::jsonb IS NULL -- fails [""]
SELECT jsonb_array_length(meta) FROM machines -- fails
SELECT json_array_length('1') -- fails
SELECT '{"a":1}'::jsonb->>1.5 -- fails
SELECT '"a"'::jsonb->>0 -- refused
SELECT '["\u0000"]'::json->>0 -- invalid
SELECT '{"a":{"b": 1e2}}'::jsonb->>'a' -- differs: its numbers and repeated keys as they are written

-- The last microsecond of a bucket
SELECT (floor(extract(epoch from '2026-03-01 10:04:59.999999+00'::timestamptz)/300)*300)::text
SELECT floor(e / 1)::text, floor(e / 0.001)::text, floor(e / 86400)::text, ceil((e + 0.000002) / 60)::text, floor(coalesce(e, 0) + 0)::text, (e * 1000000)::bigint, (e % 300)::text FROM (SELECT extract(epoch from '2026-03-01 23:59:59.999999+00'::timestamptz)) v(e)
SELECT floor(sum(e))::text, floor(avg(e))::text FROM (SELECT extract(epoch from '2026-03-01 10:04:59.999999+00'::timestamptz)) v(e)
SELECT 1e30 / 3, 1.5e-30 / -7, 1e-7 + 1e21, 9007199254740993 / 0.5, 0 / -2.0, -1.25e-7 * 8
SELECT floor(0.3 / 0.1), floor(2 / 3.0 * 3), floor(1 / 3.0 * 3), 0.3 % 0.1, -5.5 % 2, floor(avg(i) * 3), avg(n) = 0.2 FROM (VALUES (0, 0.1), (1, 0.2), (1, 0.3)) v(i, n)

-- The ends of ranges
SELECT 'inf'::float8 - 'inf'::float8 -- refused
SELECT 'inf'::float8 * 0 -- refused
SELECT sum(f) FROM (VALUES ('inf'::float8), ('-inf')) v(f) -- refused
SELECT 'inf'::float8 + 1, 1 / 'inf'::float8, 0 * 1e-300::float8, 0 ^ 2
SELECT sqrt('inf'::float8) -- refused
SELECT 1e308::float8 * 10 -- fails
SELECT 1e-300::float8 / 1e300::float8 -- fails
SELECT sum(1e308::float8) FROM machines -- fails
SELECT exp(-1000::float8) -- fails
SELECT '1e400'::float8 -- fails
SELECT 1e308 * 10 -- refused
SELECT 1e-400 > 0 -- refused
SELECT 'inf'::numeric -- refused
SELECT 9223372036854775807 + cpus > 0 FROM machines -- fails
SELECT 1::bigint << 64 -- refused
SELECT sum(0.1::float8)::text FROM generate_series(1, 10)
SELECT id FROM machines LIMIT -2 -- fails
SELECT id FROM machines OFFSET $1 -- fails [-1]
SELECT id FROM machines ORDER BY id LIMIT 2.5 OFFSET 0.5::float8
SELECT 'ab' LIKE 'a\' -- invalid
SELECT 'a' ILIKE 'a!' ESCAPE '!' -- refused
SELECT 'a' LIKE 'a' ESCAPE 'ab' -- fails
SELECT 'a\b' LIKE 'a\_' ESCAPE '', 'a\' LIKE 'a\' ESCAPE '!', 'a%' ILIKE 'AX%' ESCAPE 'X', 'a' LIKE 'a' ESCAPE NULL, '%' LIKE '%%' ESCAPE '%'
SELECT initcap('İstanbul'), initcap('ıSPARTA ǅem ßa 1a a_b éÉ'), initcap('')

-- Valid SQL that the listener leaves out
SELECT 2 BETWEEN SYMMETRIC 3 AND 1 -- refused
SELECT EXISTS (SELECT FROM machines) -- refused
SELECT -- refused
SELECT count(m.*) FROM machines m -- refused
SELECT count(m) FROM machines m -- refused
SELECT (m).id FROM machines m -- refused
SELECT 1 FROM machines HAVING count(*) > 0 -- refused
SELECT (SELECT id FROM events ORDER BY id LIMIT m.memory_mb / 4096) FROM machines m -- refused
SELECT U&'\00e9' -- refused
SELECT 1 AS U&"\00e9" -- refused
SELECT B'01' -- refused
SELECT double precision '1.5' -- refused
SELECT 1 IN ((SELECT 1) UNION (SELECT 2)) -- refused
SELECT * FROM generate_series(1, 2) WITH ORDINALITY -- refused
SELECT * FROM ROWS FROM (generate_series(1, 2)) -- refused
SELECT id FROM ONLY machines -- refused
SELECT (day, day) OVERLAPS (day, day) FROM machines -- refused
SELECT overlay('abc' PLACING 'x' FROM 2) -- refused
WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i FROM n) CYCLE i SET seen USING path SELECT i FROM n -- refused
SELECT id FROM machines ORDER BY id USING > -- refused
SELECT count(*) FROM machines GROUP BY () -- refused
SELECT make_interval(days => 1) -- refused
SELECT (string_to_array('a,b', ','))[1:2] -- refused
SELECT now() + interval '1' day to hour -- refused
SELECT @ -1 -- refused
SELECT |/ 4 -- refused
SELECT 'a' IS NORMALIZED -- refused
SELECT localtimestamp -- refused
SELECT current_timestamp(0) -- refused
SELECT id FROM machines WHERE -- fails
SELECT id, FROM machines -- fails

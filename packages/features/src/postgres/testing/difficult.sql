-- Queries at the edges, where SQLite and PostgreSQL part. The lines are as in ordinary.sql; "fails" means that both give the same code.
SELECT 1 / 0 -- fails
SELECT cpus % 0 FROM machines -- fails
SELECT 'abc'::int -- fails
SELECT app::int FROM machines -- fails
SELECT '1.5'::int -- fails
SELECT id FROM machines WHERE cpus = 'many' -- fails
SELECT id FROM machines WHERE app = 7 -- fails
SELECT id FROM machines WHERE healthy = 'maybe' -- fails
SELECT app + 1 FROM machines -- fails
SELECT '2024-02-30'::date -- fails
SELECT (SELECT id FROM machines) -- fails
SELECT app FROM machines, apps -- fails
SELECT "nope" FROM machines -- fails
SELECT 1000::numeric(4, 2) -- fails
SELECT coalesce(cpus, app) FROM machines -- fails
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
SELECT avg(cpus)::text FROM machines -- refused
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

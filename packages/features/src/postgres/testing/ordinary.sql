-- Queries such as people, dashboards and drivers send, one on each line. The listener must answer like PostgreSQL unless a line ends in
-- "refused" or in "differs", with the difference that the guide documents. A list in JSON gives the values of parameters.

-- Rows and filters
SELECT 1
SELECT 'hello' AS greeting, 1.5 AS number, true AS yes, NULL AS nothing
SELECT id, app, cpus, load, healthy, created, day FROM machines
SELECT * FROM apps
SELECT * FROM events ORDER BY id
SELECT e.* FROM public.events e WHERE e.id = 3
SELECT "id", "machines"."app" FROM "machines" WHERE "state" = 'started'
SELECT ID, App AS Name, cpus AS "CPU count" FROM Machines
SELECT id name FROM machines WHERE app <> 'web'
SELECT id FROM machines WHERE app != 'web' AND cpus >= 3
SELECT id FROM machines WHERE region = 'iad' OR region = 'ams' AND cpus > 3
SELECT id FROM machines WHERE NOT (region = 'iad' OR cpus < 2)
SELECT id FROM machines WHERE healthy
SELECT id FROM machines WHERE NOT healthy
SELECT id FROM machines WHERE healthy = true
SELECT id FROM machines WHERE healthy = 't'
SELECT id FROM machines WHERE healthy = 'false'
SELECT id FROM machines WHERE healthy IS NOT TRUE
SELECT id FROM machines WHERE healthy IS FALSE
SELECT id FROM machines WHERE load IS NULL
SELECT id FROM machines WHERE created IS NOT NULL
SELECT id FROM machines WHERE cpus IS DISTINCT FROM 2
SELECT id FROM machines WHERE note IS NOT DISTINCT FROM NULL
SELECT id FROM machines WHERE cpus BETWEEN 2 AND 4
SELECT id FROM machines WHERE load NOT BETWEEN 0.3 AND 1
SELECT id FROM machines WHERE state IN ('started', 'created')
SELECT id FROM machines WHERE cpus NOT IN (1, 2)
SELECT id FROM machines WHERE cpus IN ('2', '4')
SELECT id FROM machines WHERE cpus = '4'
SELECT id FROM machines WHERE cpus + 1 > '4'
SELECT id FROM machines WHERE (app, region) = ('web', 'ams')
SELECT id FROM machines WHERE (app, region) IN (('web', 'iad'), ('cache', 'iad'))
SELECT id FROM machines WHERE (region, id) > ('iad', 'm1') ORDER BY region, id
SELECT id FROM machines WHERE region = ANY(ARRAY['iad', 'syd'])
SELECT id FROM machines WHERE cpus = ANY('{1,2,3}')
SELECT id FROM machines WHERE region <> ALL('{iad,ams}'::text[])
SELECT id, cpus > 2 AS big, load IS NULL AS unknown FROM machines
SELECT DISTINCT region FROM machines ORDER BY region
SELECT DISTINCT app, healthy FROM machines
SELECT DISTINCT ON (app) app, id FROM machines ORDER BY app, id -- refused
SELECT id FROM machines ORDER BY memory_mb DESC LIMIT 3
SELECT id FROM machines ORDER BY id LIMIT 2 OFFSET 3
SELECT id FROM machines ORDER BY id OFFSET 4
SELECT id FROM machines ORDER BY id FETCH FIRST 2 ROWS ONLY
SELECT id, region FROM machines ORDER BY 2 DESC, 1
SELECT id, memory_mb * 2 AS twice FROM machines ORDER BY twice
SELECT id FROM machines ORDER BY load DESC NULLS LAST
SELECT id FROM machines ORDER BY cpus NULLS FIRST
SELECT id FROM machines ORDER BY load -- differs: nulls sort first
SELECT id FROM machines ORDER BY created DESC LIMIT 1 -- differs: nulls sort first
SELECT id FROM machines ORDER BY lower(app), id
SELECT id FROM machines ORDER BY CASE state WHEN 'started' THEN 0 ELSE 1 END, id
SELECT id, CASE WHEN cpus >= 4 THEN 'large' WHEN cpus >= 2 THEN 'medium' ELSE 'small' END AS size FROM machines
SELECT CASE WHEN healthy THEN 1 ELSE 0.5 END FROM machines
SELECT coalesce(note, 'none'), coalesce(cpus, 0), coalesce(load, 0), coalesce(healthy, false) FROM machines
SELECT nullif(note, ''), nullif(cpus, 2) FROM machines
SELECT greatest(cpus, 3), least(load, 1), greatest(app, region) FROM machines
VALUES (1, 'a'), (2, 'b')
SELECT * FROM (VALUES ('iad', 'Ashburn'), ('ams', 'Amsterdam')) AS r (code, city)
SELECT n, n * n AS square FROM generate_series(1, 5) AS n
SELECT * FROM usage
SELECT app FROM usage WHERE machines > '1'
SELECT * FROM ports WHERE port = '80' OR big

-- Groups
SELECT count(*) FROM machines
SELECT count(load), count(DISTINCT region) FROM machines
SELECT app, count(*) FROM machines GROUP BY app
SELECT region, sum(cpus), min(cpus), max(memory_mb) FROM machines GROUP BY region ORDER BY region
SELECT region, avg(cpus), avg(load) FROM machines GROUP BY 1
SELECT sum(load), max(load), min(app) FROM machines
SELECT sum(cpus), max(created), count(*) FROM machines WHERE false
SELECT coalesce(sum(load), 0) FROM machines WHERE app = 'none'
SELECT app FROM machines GROUP BY app HAVING count(*) > 1
SELECT app FROM machines GROUP BY app HAVING count(*) > '1'
SELECT region, count(*) AS n FROM machines GROUP BY region ORDER BY n DESC
SELECT region FROM machines GROUP BY region ORDER BY sum(memory_mb) DESC
SELECT upper(region) AS place, count(*) FROM machines GROUP BY place
SELECT cpus > 2 AS big, count(*) FROM machines GROUP BY cpus > 2
SELECT region, state, count(*) FROM machines GROUP BY region, state
SELECT count(*) FILTER (WHERE healthy) AS up, count(*) FILTER (WHERE NOT healthy) AS down FROM machines
SELECT sum(CASE WHEN state = 'started' THEN 1 ELSE 0 END) FROM machines
SELECT region, bool_and(healthy), bool_or(healthy) FROM machines GROUP BY region
SELECT sum(healthy::int), avg(healthy::int) FROM machines
SELECT round(100.0 * count(*) FILTER (WHERE healthy) / count(*), 1) AS percent FROM machines
SELECT sum(cpus) / count(*) FROM machines
SELECT sum(cpus)::float / count(*) FROM machines
SELECT sum(memory_mb) / 1024.0 AS gb FROM machines
SELECT round(avg(cpus), 2), round(avg(load)::numeric, 2), round(avg(memory_mb)) FROM machines
SELECT region, string_agg(id, ', ' ORDER BY id DESC) FROM machines GROUP BY region
SELECT string_agg(DISTINCT region, ', ') FROM machines
SELECT string_agg(cpus::text, '+' ORDER BY id) FROM machines
SELECT array_to_string(array_agg(id ORDER BY id), '/') FROM machines
SELECT region, array_agg(id ORDER BY id) FROM machines GROUP BY region -- refused
SELECT sum(price), avg(price), max(price) FROM apps
SELECT max(cpus) - min(cpus) AS spread FROM machines
SELECT stddev(ms) FROM events -- refused
SELECT percentile_cont(0.5) WITHIN GROUP (ORDER BY ms) FROM events -- refused
SELECT region, count(*) FROM machines GROUP BY ROLLUP (region) -- refused
SELECT memory_mb / 1024 * 1024 AS bucket, count(*) FROM machines GROUP BY 1 ORDER BY 1

-- Joins and subqueries
SELECT m.id, a.owner FROM machines m JOIN apps a ON a.app = m.app
SELECT m.id, a.owner FROM machines AS m LEFT JOIN apps AS a ON a.app = m.app
SELECT m.id, a.app FROM machines m RIGHT OUTER JOIN apps a ON a.app = m.app
SELECT app, id, owner FROM machines FULL JOIN apps USING (app)
SELECT * FROM (SELECT id, app FROM machines) m JOIN apps USING (app)
SELECT * FROM usage NATURAL JOIN apps
SELECT m.id, e.kind FROM machines m, events e WHERE e.machine = m.id
SELECT count(*) FROM machines CROSS JOIN apps
SELECT a.app, p.owner FROM apps a INNER JOIN apps p ON p.app = a.parent
SELECT a.owner, count(e.id) FROM apps a LEFT JOIN machines m ON m.app = a.app LEFT JOIN events e ON e.machine = m.id GROUP BY a.owner
SELECT a.app FROM apps a LEFT JOIN machines m USING (app) WHERE m.id IS NULL
SELECT a.app, e.id FROM apps a LEFT JOIN (machines m JOIN events e ON e.machine = m.id) ON m.app = a.app
SELECT m.id, e.id FROM machines m JOIN events e ON e.at > m.created AND e.machine = m.id
SELECT a.app, sum(m.cpus * a.price) AS cost FROM apps a JOIN machines m USING (app) GROUP BY a.app
SELECT id FROM machines WHERE app IN (SELECT app FROM apps WHERE owner = 'ann')
SELECT app FROM apps WHERE app NOT IN (SELECT app FROM machines)
SELECT id FROM machines WHERE id = ANY(SELECT machine FROM events)
SELECT id FROM machines m WHERE EXISTS (SELECT 1 FROM events e WHERE e.machine = m.id)
SELECT id FROM machines m WHERE NOT EXISTS (SELECT * FROM events WHERE machine = m.id)
SELECT EXISTS (SELECT 1 FROM machines WHERE app = 'none')
SELECT id FROM machines WHERE cpus > (SELECT avg(cpus) FROM machines)
SELECT id FROM machines WHERE created = (SELECT max(created) FROM machines)
SELECT id, (SELECT count(*) FROM events WHERE machine = machines.id) FROM machines
SELECT id, (SELECT kind FROM events e WHERE e.machine = m.id ORDER BY at DESC LIMIT 1) AS last FROM machines m
SELECT (SELECT count(*) FROM machines) AS machines, (SELECT count(*) FROM apps) AS apps
SELECT id FROM machines WHERE memory_mb >= ALL (SELECT memory_mb FROM machines) -- refused
SELECT m.id, e.kind FROM machines m, LATERAL (SELECT kind FROM events WHERE machine = m.id ORDER BY id LIMIT 1) e -- refused
SELECT avg(n) FROM (SELECT count(*) AS n FROM machines GROUP BY region) counts
WITH up AS (SELECT * FROM machines WHERE healthy) SELECT app, max(created) FROM up GROUP BY app
WITH a AS (SELECT region, sum(cpus) AS cpus FROM machines GROUP BY 1), b AS (SELECT sum(cpus) AS total FROM a) SELECT region, round(cpus * 100.0 / total, 1) FROM a, b
WITH machines AS (SELECT id FROM machines WHERE cpus > 2) SELECT * FROM machines
WITH RECURSIVE n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 5) SELECT sum(i) FROM n
WITH RECURSIVE tree AS (SELECT app, 0 AS depth, app AS path FROM apps WHERE parent IS NULL UNION ALL SELECT a.app, depth + 1, path || '/' || a.app FROM apps a JOIN tree t ON a.parent = t.app) SELECT * FROM tree
SELECT app FROM machines UNION SELECT app FROM apps ORDER BY app
SELECT 'machines' AS kind, count(*) FROM machines UNION ALL SELECT 'apps', count(*) FROM apps
SELECT app FROM machines INTERSECT SELECT app FROM apps
SELECT app FROM apps EXCEPT SELECT app FROM machines
SELECT id, load FROM machines UNION ALL SELECT 'none', NULL UNION ALL SELECT 'one', 1
(SELECT id FROM machines ORDER BY id LIMIT 1) UNION ALL (SELECT id FROM machines ORDER BY id DESC LIMIT 1)
SELECT at FROM events UNION SELECT created FROM machines WHERE created IS NOT NULL ORDER BY 1 DESC LIMIT 4

-- Windows
SELECT id, row_number() OVER (ORDER BY memory_mb) FROM machines
SELECT id, rank() OVER (ORDER BY ms DESC NULLS LAST), dense_rank() OVER (ORDER BY kind) FROM events
SELECT id FROM (SELECT id, row_number() OVER (PARTITION BY machine ORDER BY at DESC) AS n FROM events) e WHERE n = 1
SELECT id, sum(ms) OVER (ORDER BY at) AS running FROM events
SELECT id, avg(ms) OVER (ORDER BY id ROWS BETWEEN 2 PRECEDING AND CURRENT ROW) FROM events
SELECT id, count(*) OVER () AS total FROM machines ORDER BY id LIMIT 2
SELECT id, ms - lag(ms) OVER (ORDER BY id) AS change, lead(kind, 1, 'end') OVER (ORDER BY id) FROM events
SELECT id, at - lag(at) OVER (ORDER BY at) AS gap FROM events
SELECT id, first_value(id) OVER w, ntile(2) OVER w FROM machines WINDOW w AS (PARTITION BY region ORDER BY id)
SELECT region, round(100.0 * count(*) / sum(count(*)) OVER (), 2) AS share FROM machines GROUP BY region
SELECT id, percent_rank() OVER (ORDER BY memory_mb) FROM machines

-- Numbers and casts
SELECT 7 / 2, -7 / 2, 7 % 3, -7 % 3, 7.0 / 2, 2 ^ 10
SELECT memory_mb / cpus, memory_mb % 1000, -cpus FROM machines
SELECT load / 2, load * 100, cpus / 2.0 FROM machines
SELECT cpus / nullif(load, 0) FROM machines
SELECT 0.1 + 0.2, 0.1 + 0.2 = 0.3, 1.1 * 3, 5.5 % 2
SELECT price * 3, price / 2, price + 0.01 FROM apps
SELECT app FROM apps WHERE price * 3 = 0.3
SELECT 2.6::int, 2.5::int, (-2.5)::int, 2.5::float::int, '42'::int
SELECT load::int, CAST(load AS bigint), CAST(cpus AS double precision) / 3 FROM machines
SELECT load::numeric(10, 1), CAST(load AS decimal(5, 2)) FROM machines
SELECT round(load), round(2.5), round(1.005, 2), round(1234.5, -2) FROM machines
SELECT ceil(load), floor(load), trunc(load), abs(load - 1), sign(load - 1) FROM machines
SELECT abs(-cpus) / 2, floor(cpus) / 2, mod(cpus, 3), trunc(1.99, 1) FROM machines
SELECT sqrt(memory_mb), power(cpus, 2), ln(memory_mb), log(memory_mb), exp(1), pi() FROM machines
SELECT cpus & 1, cpus | 8, cpus << 2 FROM machines
SELECT cpus::text, load::text, healthy::text, created::text, day::text FROM machines
SELECT price::text, round(price * 1.1, 1)::text FROM apps
SELECT 'yes'::boolean, 'off'::bool, 1::boolean, '1.5'::float8, '1e3'::numeric
SELECT app::varchar(2), CAST(cpus AS varchar) FROM machines
SELECT 9007199254740993, 9007199254740993 + 1, updated_ms / 1000 FROM machines
SELECT random() < 1 AND random() >= 0
SELECT pg_size_pretty(memory_mb::bigint * 1024 * 1024) FROM machines
SELECT to_char(price, '999D99') FROM apps -- refused
SELECT 1 / 3.0 * 3 = 1, 12345678901234567890.5 - 12345678901234567890 -- differs: a numeric has 15 digits
SELECT 2147483647::bigint + cpus FROM machines

-- Text
SELECT app || '.' || region AS host FROM machines
SELECT id || ':' || cpus, 'up: ' || healthy, note || '!' FROM machines
SELECT round(load::numeric * 100, 1) || '%' FROM machines
SELECT concat(app, '-', cpus, note, healthy), concat_ws('/', region, note, cpus) FROM machines
SELECT upper(app), lower(app), initcap(note) FROM machines
SELECT length(app), char_length(note), octet_length(app) FROM machines
SELECT trim(note), ltrim(note), rtrim(note), btrim(app, 'w1'), trim(leading 'm' from id) FROM machines
SELECT substring(app from 1 for 2), substring(app, 2), substr(app, 0, 3), substr(app, 2, 1) FROM machines
SELECT left(app, 2), right(app, 2), left(app, -1), reverse(app) FROM machines
SELECT replace(note, ',', ';'), repeat('*', cpus) FROM machines
SELECT position('b' in app), strpos(note, ',') FROM machines
SELECT split_part(note, ',', 2), split_part(app, '_', 1) FROM machines
SELECT lpad(cpus::text, 3, '0'), rpad(app, 4), lpad(app, 7, 'xy') FROM machines
SELECT md5(id), ascii(id), chr(65) FROM machines
SELECT id FROM machines WHERE starts_with(app, 'db')
SELECT id FROM machines WHERE app LIKE 'db%'
SELECT id FROM machines WHERE app NOT LIKE '%e%' AND app LIKE '____'
SELECT id FROM machines WHERE app LIKE 'db\_%'
SELECT id FROM machines WHERE note LIKE '%!%%' ESCAPE '!'
SELECT id FROM machines WHERE note LIKE 'first%' -- differs: LIKE ignores case
SELECT id FROM machines WHERE note ILIKE '%FIRST%'
SELECT id FROM machines WHERE app ILIKE 'émile'
SELECT id FROM machines WHERE app NOT ILIKE 'W%'
SELECT id FROM machines WHERE app ~ '^(web|cache)$'
SELECT id FROM machines WHERE app ~ '[[:digit:]]$'
SELECT id FROM machines WHERE app ~ '^\w+\d{2}$' OR note ~ '\yone\y'
SELECT id FROM machines WHERE app ~* '^É' OR app !~ '[a-d]'
SELECT id FROM machines WHERE app SIMILAR TO '(web|db)%' -- refused
SELECT regexp_replace(app, '\d+', '') FROM machines -- refused
SELECT format('%s in %s', app, region) FROM machines
SELECT id FROM machines WHERE app > 'd' AND app < 'x'
SELECT 'it''s', E'a\tb', E'it\'s;', $$dollar's$$
SELECT (string_to_array(note, ','))[2], array_length(string_to_array(note, ','), 1) FROM machines
SELECT part FROM machines, unnest(string_to_array(note, ',')) AS part
SELECT '\x01ff'::bytea, length('\x01ff'::bytea), encode('abc'::bytea, 'hex'), encode('abc', 'base64'), secret FROM machines

-- Time
SELECT id FROM machines WHERE created >= '2024-03-01T06:00:00Z'
SELECT id FROM machines WHERE created > '2024-03-01'
SELECT id FROM machines WHERE created < '2024-03-01 05:00:00-05'
SELECT id FROM machines WHERE created = '2024-03-01 23:00:00'
SELECT id FROM machines WHERE created BETWEEN '2024-03-01T00:00:00Z' AND '2024-03-01T09:59:59.999Z'
SELECT id FROM machines WHERE created BETWEEN '2024-02-01' AND '2024-03-01'
SELECT id FROM machines WHERE created IS NOT NULL ORDER BY created
SELECT min(created), max(created), min(day), max(day) FROM machines
SELECT '2024-03-01 10:00:00+00'::timestamptz, '2024-03-01 10:00+02'::timestamp, '2024-03-01'::date
SELECT timestamp '2024-03-01 10:00:00', date '2024-03-01', timestamp with time zone '2024-03-01 10:00:00.120+05:30'
SELECT CAST(created AS date), created::timestamp, date(created), day::timestamptz FROM machines
SELECT id FROM machines WHERE created::date = '2024-03-01'
SELECT id FROM machines WHERE day = '2024-03-01'
SELECT id FROM machines WHERE day >= date '2024-03-01' - 1
SELECT id FROM machines WHERE day > created
SELECT day + 7, day - date '2024-01-01', day + interval '1 hour' FROM machines
SELECT id FROM machines WHERE created < now()
SELECT id FROM machines WHERE created > now() - interval '5 minutes'
SELECT id FROM machines WHERE created < current_timestamp - '1 day'::interval
SELECT id FROM machines WHERE day < current_date - 30
SELECT id FROM machines WHERE now() - created > interval '1 hour'
SELECT id, extract(epoch from now() - created) > 300 FROM machines
SELECT now() = now(), now()::date = current_date
SELECT created + interval '1 day 2 hours', created - interval '90 minutes', created + interval '1' day FROM machines
SELECT created + interval '2 months', created - interval '1 year' FROM machines
SELECT at + ms * interval '1 millisecond' FROM events
SELECT e.at - m.created FROM events e JOIN machines m ON m.id = e.machine
SELECT max(at) - min(at), min(at) - max(at) FROM events
SELECT avg(extract(epoch from e.at - m.created)) FROM events e JOIN machines m ON m.id = e.machine
SELECT avg(e.at - m.created) FROM events e JOIN machines m ON m.id = e.machine -- refused
SELECT age(created, '2020-01-01') FROM machines -- refused
SELECT extract(epoch from created), extract(epoch from day) FROM machines
SELECT extract(year from created), extract(month from created), extract(day from day), extract(hour from created) FROM machines
SELECT extract(dow from created), extract(doy from created), extract(week from created), extract(quarter from created) FROM machines
SELECT date_part('minute', created), date_part('second', created), date_part('epoch', created) FROM machines
SELECT extract(hour from at) / 2 FROM events
SELECT date_trunc('hour', created), date_trunc('day', created), date_trunc('month', created) FROM machines
SELECT date_trunc('week', created), date_trunc('quarter', created), date_trunc('year', day) FROM machines
SELECT date_trunc('day', at) AS day, count(*) FROM events GROUP BY 1 ORDER BY 1
SELECT at::date, count(*) FROM events GROUP BY at::date
SELECT to_timestamp(updated_ms / 1000), to_timestamp(updated_ms / 1000.0) FROM machines
SELECT id FROM machines WHERE to_timestamp(updated_ms / 1000) >= '2024-03-01T00:00:00Z'
SELECT id FROM machines WHERE updated_ms < extract(epoch from now()) * 1000
SELECT (extract(epoch from created) * 1000)::bigint FROM machines
SELECT to_char(created, 'YYYY-MM-DD HH24:MI:SS'), to_char(day, 'YYYY-MM') FROM machines
SELECT to_char(created, 'Mon DD') FROM machines -- refused
SELECT created AT TIME ZONE 'UTC' FROM machines
SELECT created AT TIME ZONE 'Europe/Amsterdam' FROM machines -- refused
SELECT coalesce(created, '2000-01-01'), greatest(created, '2024-03-01') FROM machines
SELECT d FROM generate_series('2024-03-01'::timestamptz, '2024-03-03', interval '1 day') d -- refused
SELECT date '2024-03-01' + n FROM generate_series(0, 2) n

-- Grafana
SELECT floor(extract(epoch from at) / 300) * 300 AS "time", count(*) FROM events WHERE at BETWEEN '2024-03-01T00:00:00Z' AND '2024-03-02T00:00:00Z' GROUP BY 1 ORDER BY 1
SELECT at AS "time", kind AS metric, ms FROM events WHERE at >= '2024-03-01T06:00:00Z' AND at <= '2024-03-05T00:00:00Z' ORDER BY 1
SELECT extract(epoch from at) AS "time", ms FROM events ORDER BY 1
SELECT floor((updated_ms / 1000) / 3600) * 3600 AS "time", avg(load) FROM machines WHERE updated_ms / 1000 >= 1709251200 GROUP BY 1 ORDER BY 1
SELECT DISTINCT app AS __text, app AS __value FROM machines WHERE region IN ('iad','ams')
SELECT quote_ident(table_name) AS "table" FROM information_schema.tables WHERE table_type = 'BASE TABLE' AND quote_ident(table_schema) IN (SELECT CASE WHEN trim(s[i]) = '"$user"' THEN user ELSE trim(s[i]) END FROM generate_series(array_lower(string_to_array(current_setting('search_path'),','),1), array_upper(string_to_array(current_setting('search_path'),','),1)) as i, string_to_array(current_setting('search_path'),',') s)
SELECT quote_ident(column_name) AS "column" FROM information_schema.columns WHERE CASE WHEN array_length(parse_ident('public.apps'),1) = 2 THEN quote_ident(table_schema) = (parse_ident('public.apps'))[1] AND quote_ident(table_name) = (parse_ident('public.apps'))[2] ELSE quote_ident(table_name) = 'public.apps' END

-- JSON
SELECT meta->>'port', meta->>'tls', meta->>'missing' FROM machines
SELECT id FROM machines WHERE meta->>'port' = '80'
SELECT id FROM machines WHERE (meta->>'port')::int > 100
SELECT id FROM machines WHERE (meta->>'tls')::boolean
SELECT meta->'team'->>'name', meta->'tags'->>0, meta->'tags'->>-1 FROM machines
SELECT id FROM machines WHERE meta->'tags' IS NOT NULL
SELECT jsonb_array_length(meta->'tags') FROM machines
SELECT meta->>'port' AS port, count(*) FROM machines GROUP BY 1
SELECT '{"a":{"b":1.50}}'::jsonb->'a'->>'b'
SELECT meta FROM machines WHERE id = 'm1' -- differs: JSON is text
SELECT meta->'port' FROM machines -- differs: JSON is text
SELECT id FROM machines WHERE meta @> '{"port":80}' -- refused
SELECT id FROM machines WHERE meta ? 'tls' -- refused
SELECT json_build_object('id', id) FROM machines -- refused

-- Catalogs
SELECT table_name, table_type FROM information_schema.tables WHERE table_schema = 'public'
SELECT column_name, is_nullable, ordinal_position FROM information_schema.columns WHERE table_name = 'events' ORDER BY ordinal_position
SELECT data_type FROM information_schema.columns WHERE table_name = 'ports' ORDER BY ordinal_position
SELECT data_type FROM information_schema.columns WHERE table_name = 'events' -- differs: every integer is a bigint
SELECT tablename FROM pg_catalog.pg_tables WHERE schemaname = 'public'
SELECT attname, attnotnull FROM pg_attribute WHERE attrelid = 'apps'::regclass AND attnum > 0 AND NOT attisdropped
SELECT current_schema(), current_user

-- Parameters
SELECT id FROM machines WHERE app = $1 -- ["web"]
SELECT id FROM machines WHERE cpus > $1 AND load < $2 -- [1, 0.75]
SELECT id FROM machines WHERE healthy = $1 -- [true]
SELECT id FROM machines WHERE healthy = $1 -- ["f"]
SELECT id FROM machines WHERE $1 = healthy OR $2 -- [false, false]
SELECT id FROM machines WHERE created > $1 -- ["2024-03-01T01:45:00.000-05:00"]
SELECT id FROM machines WHERE created BETWEEN $1 AND $2 -- ["2024-03-01 00:00:00+00", "2024-03-01 12:00:00+00"]
SELECT id FROM machines WHERE day = $1 -- ["2024-03-01 +01"]
SELECT id FROM machines WHERE id = ANY($1) -- [["m1", "m3", "a\"b"]]
SELECT id FROM machines WHERE cpus = ANY($1::int[]) -- [[1, 8]]
SELECT id FROM machines WHERE created = ANY($1) -- [["2024-03-01T10:00:00Z"]]
SELECT id FROM machines WHERE app <> ALL($1) -- [[]]
SELECT id FROM machines WHERE region IN ($1, $2) -- ["syd", "ams"]
SELECT id FROM machines ORDER BY id LIMIT $1 OFFSET $2 -- [2, 1]
SELECT id FROM machines WHERE app LIKE $1 || '%' -- ["db"]
SELECT id FROM machines WHERE app ILIKE $1 -- ["%EB"]
SELECT id FROM machines WHERE ($1::text IS NULL OR app = $1) -- [null]
SELECT id FROM machines WHERE meta->>$1 = $2 -- ["port", 443]
SELECT id FROM machines WHERE created < now() - $1::interval -- ["2 hours"]
SELECT id FROM machines WHERE created < now() - $1 * interval '1 second' -- [60]
SELECT app FROM machines GROUP BY app HAVING sum(cpus) > $1 -- [5]
SELECT sum(cpus), max(created), coalesce(sum(load), 0) FROM machines WHERE app = $1 -- ["web"]
SELECT cpus * $1, load + $2, coalesce(note, $3) FROM machines -- [2, 0.5, "007"]
SELECT $1::int + 1, $2::text, $3::boolean, $4::timestamptz, $5 -- [41, 12, "yes", "2024-03-01T10:00:00Z", 5]
SELECT app FROM apps WHERE price > $1 -- ["10.49"]

-- Each query with the answer that release b5eda3d gave for the rows of fleet-rows.ts.
SELECT meta ->> '$.team.name', meta ->> '$.tags[0]', meta ->> '$.tags[#-1]', meta ->> '$.no.no' FROM machines -- |a|b|; core|||; |||; |||; |||; |||
SELECT meta -> '$.team', meta -> '$.team' ->> 'name', meta -> '$."port"' FROM machines -- ||80; {"name":"core"}|core|443; ||"5432"; ||; ||; ||null
SELECT meta ->> '$.tls' FROM machines -- 1; 0; ; ; ;
SELECT id FROM machines WHERE meta ->> 'port' = 80 -- m1
SELECT id FROM machines WHERE meta ->> '$.port' BETWEEN 9 AND 100 -- m1
SELECT id FROM machines WHERE 100 > meta ->> 'port' -- m1
SELECT id FROM machines WHERE meta ->> 'port' IN (80, 443.0) -- m1; m2
SELECT id FROM machines WHERE meta ->> 'port' IN (SELECT cpus * 40 FROM machines) -- m1
SELECT id FROM machines WHERE cpus * 40 IN (SELECT meta ->> 'port' FROM machines) -- m1
SELECT id FROM machines WHERE meta ->> 'tls' = 1 -- m1
SELECT id FROM machines WHERE meta ->> 'tls' = false -- m2
SELECT id FROM machines WHERE meta ->> 'tls' -- m1
SELECT id FROM machines WHERE NOT meta ->> 'tls' OR meta ->> 'tls' IS TRUE -- m1; m2
SELECT id FROM machines WHERE meta -> 'port' = '80' -- m1
SELECT meta -> 'port', count(*) FROM machines GROUP BY 1 -- |2; "5432"|1; 443|1; 80|1; null|1
SELECT id FROM machines WHERE meta = '{}' -- m4
SELECT length(meta), meta || '' FROM machines WHERE meta LIKE '%5432%' -- 15|{"port":"5432"}
SELECT (meta ->> 'port') + 1, (meta ->> 'port') / 7, -(meta ->> 'port') FROM machines -- 81|11|-80; 444|63|-443; 5433|776|-5432; ||; ||; ||
SELECT meta ->> 'port' * 2 FROM machines -- 160; 886; 10864; ; ;
SELECT sum(meta ->> 'port'), avg(meta ->> 'port'), sum(meta ->> 'tls') FROM machines -- 5955|1985|1
SELECT round(meta ->> 'port'), abs(meta ->> 'port') FROM machines -- 80|80; 443|443; 5432|5432; |; |; |
SELECT coalesce(meta ->> 'port', 0) FROM machines -- 80; 443; 5432; 0; 0; 0
SELECT id FROM machines WHERE coalesce(meta ->> 'port', 0) < 100 -- m1; m4; m5; m6
SELECT CASE meta ->> 'port' WHEN 80 THEN 'http' END FROM machines -- http; ; ; ; ;
SELECT id FROM (SELECT id, meta ->> 'port' AS p FROM machines) WHERE p < 100 -- m1
SELECT id FROM ports WHERE port < 100 -- m1
SELECT (meta ->> 'tls')::int FROM machines -- 1; 0; ; ; ;
SELECT json_extract(meta, '$.port') / 7 FROM machines -- 11; 63; 776; ; ;
SELECT id FROM machines WHERE app <> 7 -- m1; m2; m3; m4; m5; m6
SELECT id FROM machines WHERE substr(id, 2) + 0 = 2 -- m2
SELECT strftime('%s', at) - strftime('%s', '2024-03-01'), strftime('%s', at) / 60 * 60 FROM events -- 36005|1709287200; 36299|1709287440; 23460|1709274660; 10|1709251200; 202500|1709453700; 841530|1710092700
SELECT coalesce(cpus, 'none'), ifnull(cpus, app) FROM machines -- 2|2; 4|4; 8|8; 1|1; 3|3; none|cache
SELECT CASE WHEN cpus > 2 THEN 'big' ELSE cpus END, iif(cpus > 2, cpus, 'small') FROM machines -- 2|small; big|4; big|8; 1|small; big|3; |small
SELECT coalesce(day, 'never') FROM machines -- 2024-03-01; 2024-03-01; 2024-02-29; 2024-03-02; 2023-12-31; never
SELECT id FROM machines UNION ALL SELECT id FROM events -- m1; m2; m3; m4; m5; m6; 1; 2; 3; 4; 5; 6
SELECT id FROM machines WHERE cpus <> '' -- m1; m2; m3; m4; m5
SELECT id FROM machines WHERE load -- m1; m2; m3; m5
SELECT id FROM machines WHERE memory_mb LIKE '10%' OR cpus GLOB '8*' -- m2; m3
SELECT id FROM machines WHERE created LIKE '2024-03-01%' -- m1; m2
SELECT substr(created, 1, 10), substr(day, 1, 7), length(memory_mb), replace(cpus, 2, 3), upper(cpus), trim(cpus), instr(memory_mb, 2) FROM machines -- 2024-03-01|2024-03|3|3|2|2|3; 2024-03-01|2024-03|4|4|4|4|3; 2024-02-29|2024-02|4|8|8|8|0; 2024-03-02|2024-03|3|1|1|1|1; 2023-12-31|2023-12|3|3|3|3|0; ||4||||1
SELECT id FROM machines WHERE day >= '2024-03' -- m1; m2; m4
SELECT string_agg(cpus, ',') FROM machines -- 2,4,8,1,3
SELECT group_concat(DISTINCT region), avg(healthy) FROM machines -- iad,ams,syd|0.6
SELECT avg(cpus) || ' cpus' FROM machines -- 3.6 cpus
SELECT format('%d of %.1f', cpus, load) FROM machines -- 2 of 0.5; 4 of 0.3; 8 of 2.5; 1 of 0.0; 3 of 1.0; 0 of 0.0
SELECT id FROM machines LIMIT -1 OFFSET 4 -- m5; m6
SELECT 1_000 -- 1000
SELECT CAST(cpus AS TINYINT), CAST(cpus AS NVARCHAR), CAST(cpus AS CLOB) FROM machines -- 2|2|2; 4|4|4; 8|8|8; 1|1|1; 3|3|3; ||
SELECT id AS 'name' FROM machines -- m1; m2; m3; m4; m5; m6
SELECT id FROM machines NOT INDEXED -- m1; m2; m3; m4; m5; m6
WITH n (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n WHERE i < 3) SELECT i FROM n -- 1; 2; 3
SELECT id FROM machines WHERE app REGEXP '^w' AND note IS NOT 'a' -- m1; m2
SELECT id FROM machines ORDER BY app COLLATE NOCASE, cpus COLLATE NOCASE -- m6; m4; m3; m1; m2; m5
SELECT j.value FROM machines, json_each(meta, '$.tags') j -- a; b
SELECT j.value FROM machines, json_each(meta -> 'tags') j -- a; b
SELECT json_array(), json_object(), length(time()), length(current_time) -- []|{}|8|8
SELECT log(2, 8), sinh(1), if(1, 2, 3), likelihood(1, 0.5) -- 3|1.1752011936438014|2|1
SELECT json(jsonb('[1]')), jsonb_extract('[1]', '$[0]'), percentile(ms, 50) FROM events -- [1]|1|95
SELECT date(updated_ms / 1000, 'unixepoch'), date(2460000.5) FROM machines -- 2024-03-01|2023-02-25; 2024-03-01|2023-02-25; 2024-02-29|2023-02-25; 2024-03-01|2023-02-25; 2023-12-31|2023-02-25; 1970-01-01|2023-02-25
SELECT name FROM pragma_table_info('apps') -- app; owner; price; parent
SELECT count(*) FROM machines WHERE meta ->> 'port' = 5432 -- 0
SELECT id FROM machines ORDER BY meta ->> '$.port', id -- m4; m5; m6; m1; m2; m3
SELECT 1 + meta ->> 'port' * 2, (meta ->> 'port' + 1) / 7, (meta ->> '$.port' + 1) / 7 FROM machines -- 161|11|11; 887|63|63; 10865|776|776; ||; ||; ||
SELECT sum(meta ->> 'port') / 2 FROM machines -- 2977
SELECT app FROM machines WHERE app = 'web' GROUP BY app HAVING max(meta ->> 'port') = 443 -- web
SELECT id FROM machines WHERE coalesce(meta ->> 'no', meta ->> 'port') = 80 -- m1
SELECT id FROM machines WHERE meta ->> '$.team.name' LIKE 'c%' AND meta ->> '$.team.name' = 'core' -- m2
SELECT '[[1,2]]' -> -1 ->> 0, '{"a":[5]}' ->> '$.a' ->> 0 -- 1|5

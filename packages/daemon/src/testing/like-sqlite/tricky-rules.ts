/**
 * Statements that Patina's views, type checks and parameters could get wrong. `{must KIND}` marks one
 * that the manual says is refused, and `{may KIND}` one whose refusal depends on the rows or on the listener. Everything
 * else has to work as in SQLite. Two semicolons separate the statements of a transaction.
 */
import { anyOf, type Rules } from "./ordinary-rules.ts";

export const TRICKY_RULES: Rules = {
  rowid: ["{rowIdName}{must row id}"],
  year: anyOf(
    `strftime('%Y', at) | substr(at, 1, {=4}) | replace(substr(at, 1, 5), '-', '') | printf('%.4s', at) | (json_object('y', substr(at, 1, 4)) ->> 'y')`,
  ),
  yearBound: anyOf(`< '2020' | >= '2021' | > 2020 | = {="2019"} | IN ('2020', 2024)`),
  archive: ["{insertVerb} INTO o (id, n)", "REPLACE INTO k (id, r)"],
  badNumber: anyOf(`'007' | 'four' | '1.5' | {="007"} | {="$5"}`),
  operator: anyOf("+ | - | * | / | %"),
  wholeOperator: anyOf("+ | - | * | %"),
  ids: anyOf("{list [2]} | {list [2,4]} | {list []} | {list [1,7,0]}"),
};

const ROW_ID_WRITES = [
  "DELETE FROM t WHERE {rowid} IN (SELECT {rowid} FROM t WHERE n < {digit} ORDER BY id LIMIT 2)",
  "DELETE FROM u WHERE id IN (SELECT {rowid} FROM u WHERE n = {digit})",
  "WITH done AS (SELECT {rowid} FROM t WHERE n < 2) DELETE FROM u WHERE rowid IN done",
  "DELETE FROM u WHERE EXISTS (SELECT 1 FROM t WHERE {rowid} = 2 AND t.n = u.n)",
  "DELETE FROM u WHERE EXISTS (SELECT 1 FROM u WHERE u.{rowid} = {digit})",
  "DELETE FROM o WHERE n IN (SELECT {rowid} FROM u)",
  "DELETE FROM t ORDER BY {rowid} LIMIT 1",
  "INSERT INTO u (id) VALUES (2) ON CONFLICT DO UPDATE SET n = (SELECT max({rowid}) FROM u)",
  "INSERT INTO t ({rowid}, id) VALUES (90, 'z')",
  "UPDATE t SET {rowid} = 90 WHERE id = 'a'",
  "UPDATE t SET n = 3 WHERE id IN (SELECT id FROM t, json_each('[1]') AS j WHERE t.{rowid} = j.value)",
  "REPLACE INTO u ({rowIdName}, n) VALUES ({digit}, {digit})",
  "UPDATE OR IGNORE u SET {rowIdName} = {digit} WHERE {rowIdName} = {digit}",
  "INSERT INTO u (id) VALUES ({digit}) ON CONFLICT DO UPDATE SET n = excluded.{rowIdName} + {rowIdName}",
  "DELETE FROM u WHERE {rowIdName} IN (SELECT n FROM t) ORDER BY {rowIdName} DESC LIMIT 1",
  "UPDATE o SET oid = rowid + 1, rowid = {digit} WHERE oid IN (SELECT oid FROM vo)",
  "DELETE FROM t WHERE n IN (SELECT oid FROM (SELECT id AS oid FROM u))",
  "WITH c (rowid) AS (VALUES (1), (5)) UPDATE t SET s = 'c' WHERE n IN (SELECT rowid FROM c)",
  "UPDATE u SET n = (SELECT max({rowIdName}) FROM json_each('[5,6,7]')) WHERE id = {digit}",
];

const ROW_ID_QUERIES = [
  "SELECT {rowid} FROM u",
  "SELECT id FROM t ORDER BY {rowid}",
  "SELECT value FROM json_each('[2,3,4]') WHERE EXISTS (SELECT 1 FROM u WHERE {rowid} = value)",
  "SELECT id FROM o WHERE n IN (SELECT {rowid} FROM u)",
  "SELECT n AS oid FROM vo WHERE EXISTS (SELECT 1 FROM t WHERE oid = 2){must row id}",
  "SELECT n AS rowid FROM u WHERE rowid > 2{must row id}",
  "SELECT {rowIdName}, value FROM json_each('[2,3,4]')",
  "SELECT j.{rowIdName}, t.id FROM t, json_each('[1,2]') AS j WHERE j.value = t.n",
  "SELECT n AS rowid, id AS oid FROM t ORDER BY rowid, oid{ordered}",
  "SELECT n AS _rowid_ FROM v WHERE _rowid_ > 2",
  "SELECT oid, o.rowid, t.id FROM o JOIN t ON oid = t.n",
  "SELECT oid FROM v",
];

/** Results that are text, for a column of numbers. The rest of the SELECT must still see the text. */
const NUMERIC_TEXTS = [
  "SELECT id, {year} AS year FROM t WHERE year {yearBound}",
  "SELECT min(id), {year} AS year FROM t GROUP BY year HAVING year {yearBound}",
  "SELECT id, printf('%d', n * 5) FROM t ORDER BY 2, 1 LIMIT {digit}",
  "SELECT DISTINCT 'y', iif(n > 1, '2', '2.0') AS two FROM t ORDER BY two",
  "SELECT id, {year} FROM t EXCEPT SELECT 'c', {year} FROM t",
  "SELECT id, {year} FROM t INTERSECT SELECT id, substr(at, 1, 4) FROM t",
  "SELECT id, {year} AS year FROM t UNION SELECT 'z', '900' ORDER BY year, 1 LIMIT 2",
  "SELECT id, replace(s, ' ', '') AS digits FROM t WHERE digits = '12'",
  "SELECT id, strftime('%m', at) FROM t",
  "VALUES ('x', '10'), ('y', '9') UNION VALUES ('y', 9) EXCEPT VALUES ('x', 10)",
  `VALUES ('x', {="10"}) UNION ALL SELECT 'y', '9' ORDER BY 2 LIMIT 1`,
  "VALUES ('x', '5'), ('y', 'five') EXCEPT VALUES ('y', 'five')",
  "WITH src AS (SELECT id, at FROM t) SELECT id, {year} AS c1 FROM src WHERE c1 {yearBound}",
];

const TYPE_CHECKED_WRITES = [
  ...NUMERIC_TEXTS.map((select) => `{archive} ${select}`),
  "REPLACE INTO o (id, n) SELECT id, {year} AS y FROM t WHERE y {yearBound};; DELETE FROM t WHERE id IN (SELECT id FROM o WHERE n > 2000)",
  "INSERT INTO o (id, n) SELECT id, {year} AS y FROM t WHERE y {yearBound} ON CONFLICT DO UPDATE SET n = excluded.n",
  "UPDATE o SET (s, n) = (SELECT id, {year} AS year FROM t WHERE year {yearBound} ORDER BY id)",
  "UPDATE o SET (n, s) = (SELECT printf('%d', n * 5), id FROM t ORDER BY 1 DESC, 2 LIMIT 1)",
  "UPDATE t SET n = strftime('%m', at)",
  "REPLACE INTO o (id, n) VALUES ('x', {badNumber}){must type}",
  "REPLACE INTO o (id, n) SELECT 'x', {badNumber}{must type}",
  `REPLACE INTO t (id, ok) VALUES ('x', {="maybe"}){must type}`,
  "UPDATE o SET n = {=1.5} WHERE id = {textKey}{may type}",
];

const PARAMETER_WRITES = [
  "UPDATE t SET r = n {operator} {operand 2.0} WHERE n <> {=2.0}",
  "UPDATE t SET r = {operand 7.0} {operator} n, s = {=7.0}",
  "UPDATE t SET r = n / ({operand 2.0})",
  "UPDATE t SET r = n / -{operand 2.0}",
  "UPDATE t SET r = n / coalesce({operand 2.0}, 1)",
  "UPDATE t SET r = n / {operand 2.0} WHERE n = {again}",
  "UPDATE t SET s = n / {operand 2.0}{must real}",
  "UPDATE t SET s = n {wholeOperator} {=2.0}",
  "DELETE FROM t WHERE s <> 10 {wholeOperator} {=2.0}",
  "DELETE FROM t WHERE s <> 24 / {operand 2.0}{must real}",
  "REPLACE INTO t (id) SELECT x FROM (SELECT n + {=2.0} AS x FROM u ORDER BY id)",
  "UPDATE t SET r = n / (SELECT {operand 2.0}){may real}",
  "WITH c (d) AS (VALUES ({operand 2.0})) UPDATE t SET r = n / d FROM c{may real}",
  "UPDATE t SET r = n / CAST({=2.0} AS REAL), s = substr(s, {=2.0}) || {=2.0} ORDER BY id LIMIT {=2.0}",
  "REPLACE INTO k (id) VALUES ({=2.0} + 5)",
  "REPLACE INTO t (id, s) VALUES ({=2.0}, {again})",
  "DELETE FROM u WHERE id NOT IN (SELECT value FROM json_each({ids}))",
  "UPDATE u SET n = json_array_length({=[2]}){onApi must list}",
  "UPDATE u SET n = {colliding}",
];

const PARAMETER_QUERIES = [
  "SELECT n {operator} {operand 2.0}, typeof({operand 1e1} {operator} n) FROM t",
  "SELECT id, typeof({=2.0}) FROM t WHERE s = {=12.0} OR n IN ({=2.0}, {=5.0})",
  "SELECT n / abs({operand 2.0}) FROM t",
  "SELECT id FROM u WHERE id IN (SELECT value FROM json_each({ids}))",
  "SELECT fullkey, atom FROM json_tree({ids})",
  "SELECT id FROM k WHERE id = {=[1]}",
  "SELECT {colliding} FROM u",
];

const OTHER_WRITES = [
  "UPDATE t SET n = 0 FROM t",
  "UPDATE u AS a SET n = 0 FROM u AS a",
  "UPDATE u SET n = 1 FROM t, main.u WHERE t.n = 2",
  "UPDATE v SET n = 1",
  "UPDATE u SET twice = 4",
  "INSERT INTO t DEFAULT VALUES",
  "WITH replace AS (SELECT 2 AS n) DELETE FROM t WHERE n IN replace",
  "WITH RECURSIVE c (i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM c WHERE i < 3) REPLACE INTO u (id) SELECT i FROM c",
  "UPDATE t INDEXED BY t_n SET s = 'indexed' WHERE n = {digit}",
  "DELETE FROM t NOT INDEXED WHERE folded = 'WEB' AND ok = {=true}",
  "UPDATE t SET ok = corro_json_contains(json_object('n', 2), json_object('n', n, 's', s))",
  "UPDATE u SET n = changes() + last_insert_rowid() WHERE id = {digit}",
  "UPDATE t SET r = 1 WHERE n > 1;; REPLACE INTO u (id, n) VALUES (8, changes());; UPDATE o SET n = last_insert_rowid()",
  "UPDATE o SET n = (SELECT changes() + last_insert_rowid())",
  "DELETE FROM t WHERE n = {digit} RETURNING id{must RETURNING}",
  "UPDATE OR ROLLBACK t SET n = 1{must OR ROLLBACK}",
  "DELETE FROM u WHERE n IN (SELECT n FROM t INDEXED BY t_n WHERE n > 1){must INDEXED BY}",
  "REPLACE INTO o (id, n) VALUES ('x', total_changes()){must total_changes}",
  "UPDATE t AS _patina_t SET s = sqlite_version(){must reserved name}",
  "UPDATE t SET n = (SELECT count(*) FROM sqlite_master){must schema}",
  "UPDATE t SET n = (SELECT sum(pk) FROM pragma_table_info('u')){must schema}",
  "INSERT INTO u (n) VALUES (1){must generated key}",
  "INSERT INTO u (id, n) SELECT NULL, 1{must generated key}",
];

const OTHER_QUERIES = [
  "SELECT id FROM t WHERE folded = 'WEB' OR s = 'A' COLLATE NOCASE",
  "SELECT id FROM t NOT INDEXED WHERE n > 1",
  "SELECT id FROM t WHERE corro_json_contains(json_object('n', 2), json_object('n', n, 's', s))",
  "SELECT * FROM t NATURAL LEFT JOIN v",
  "SELECT * FROM u JOIN o USING (n)",
  "SELECT id FROM t INDEXED BY t_n WHERE n > 1{must INDEXED BY}",
  "SELECT name, (SELECT count(*) FROM t) FROM sqlite_master{must schema}",
];

const SCHEMA_QUERIES = [
  "SELECT type, name, tbl_name FROM sqlite_master",
  "SELECT sql FROM sqlite_schema WHERE name IN ('u', 't_n', 'v')",
  "SELECT * FROM pragma_table_info('two keys')",
  "SELECT * FROM pragma_table_xinfo('u')",
  "SELECT name, origin FROM pragma_index_list('t')",
  "SELECT m.name, c.name, c.pk FROM sqlite_master AS m, pragma_table_info(m.name) AS c",
].map((query) => `${query}{readsSchema}`);

export const TRICKY_WRITES = [...ROW_ID_WRITES, ...TYPE_CHECKED_WRITES, ...PARAMETER_WRITES, ...OTHER_WRITES];
export const TRICKY_QUERIES = [...ROW_ID_QUERIES, ...PARAMETER_QUERIES, ...OTHER_QUERIES, ...SCHEMA_QUERIES];

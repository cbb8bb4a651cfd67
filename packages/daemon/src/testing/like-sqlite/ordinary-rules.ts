/**
 * The grammar of everyday SQL. A rule lists its alternatives, in which `{name}` stands for another rule, or for one of
 * the actions in `generator.ts`. Deep inside a statement, only a rule's first alternative is used, so that it ends.
 *
 * No result may depend on an order that SQLite leaves open. Hence LIMIT always follows a sort by key, only integers are
 * summed, and a subquery in SET never reads the table that is being changed.
 */
export type Rules = Readonly<Record<string, readonly string[]>>;

/** Splits short alternatives at the bars. */
export const anyOf = (text: string): string[] => text.split(" | ");

const VALUES: Rules = {
  digit: anyOf("1 | 2 | 3 | 4 | 5 | 7"),
  intConstant: anyOf("{digit} | {digit} | 0 | 13 | (-2) | 0x04 | NULL | {=1} | {=2} | {=5} | {=null} | {=true}"),
  textConstant: anyOf(
    `'a' | 'b' | 'web' | '' | '12' | 'it''s' | 'é;--?' | 'rowid' | 'sqlite_db' | '_patina_rows_t' | NULL | {="a"} | {="web"} | {="007"}`,
  ),
  realConstant: anyOf("0.5 | 2.0 | 1e1 | (-1.25) | NULL | {=1.5} | {=0.25}"),
  date: anyOf(`'2018-10-02' | '2022-06-30' | {="2020-01-01"}`),
  worker: anyOf("{me} | {me} | NULL | 'other'"),
  textKey: anyOf(`'a' | 'b' | 'c' | 'd' | 'e' | 'f' | {="a"} | {="g"} | {=12}`),
  intKey: anyOf("{digit} | 8 | 9 | -1 | '4' | {=2} | {=6} | {=2.0} | {=9007199254740993}"),
  pairKey: ["{textKey}, {digit}"],
  blobKey: anyOf("1 | 1.0 | 2 | 2.0 | 2.5 | 'a' | '1' | x'01' | {=1} | {=2.0} | {=[1]}"),
  textKeyOfRow: ["coalesce(substr({.s}, 1, 1), 'e')", "'k' || {.n}"],
  intKeyOfRow: ["coalesce({.n}, 3) % 9"],
  pairKeyOfRow: ["{textKeyOfRow}, {intKeyOfRow}"],
  blobKeyOfRow: ["{.n}", "{.s}"],
};

const EXPRESSIONS: Rules = {
  intLeaf: anyOf("{column n} | {column n} | {intConstant} | {lookalike}"),
  textLeaf: anyOf("{column s} | {textConstant}"),
  realLeaf: anyOf("{column r} | {realConstant}"),
  int: [
    ...anyOf("{intLeaf} | {intLeaf} | {intLeaf} | {intLeaf} | ({int} + {int}) | ({int} - {digit}) | ({int} * 2)"),
    ...anyOf("({int} / {digit}) | ({int} % 3) | coalesce({int}, {int}) | length({text}) | CAST({real} AS INTEGER)"),
    "CASE WHEN {condition} THEN {int} ELSE {int} END",
    "{read}(SELECT {aggregate} FROM {from} WHERE {condition})",
    "{read}(SELECT {int} FROM {from} ORDER BY {key} LIMIT 1)",
  ],
  text: [
    ...anyOf("{textLeaf} | {textLeaf} | {textLeaf} | {textLeaf} | substr({text} || {text}, 1, 9) | upper({text})"),
    ...anyOf("replace({text}, 'a', 'b') | printf('%d', {int}) | iif({condition}, {text}, {text}) | typeof({int})"),
    "(json_object('a', {text}) ->> 'a')",
    "{read}(SELECT max({.s}) FROM {from} WHERE {condition})",
  ],
  real: anyOf(
    "{realLeaf} | {realLeaf} | ({real} + {int}) | ({int} / 4.0) | ({int} / {operand 2.0}) | ({operand 3.0} * {int})",
  ),
  aggregate: anyOf("count(*) | max({.n}) | min({.n}) | sum({.n}) | count(DISTINCT {.s})"),
  compare: anyOf("= | == | <> | < | >= | > | IS | IS NOT | IS DISTINCT FROM"),
  not: ["", "", "NOT "],
  condition: [
    ...anyOf("{column n} {compare} {intLeaf} | {int} {compare} {int} | {text} {compare} {text} | {real} < {real}"),
    ...anyOf("{hasKey} | {hasKey} | {column n} {not}IN ({intLeaf}, {intLeaf}) | {int} {not}BETWEEN 1 AND {digit}"),
    ...anyOf("{column s} {not}IN ({textConstant}, {textConstant}) | {text} LIKE 'w%' | {column r} IS {not}NULL"),
    ...anyOf("({condition} AND {condition}) | ({condition} OR {condition}) | NOT ({condition})"),
    ...anyOf(
      `{column s} = {=12} | {column n} = {="2"} | {column n} < {=2.0} | ({column n} = {digit} OR {column s} = 'a')`,
    ),
    "({column n}, {column s}) {compare} ({int}, {text})",
    "{int} {not}IN {read}(SELECT {int} FROM {from} WHERE {condition})",
    "({column n}, {column s}) IN {read}(SELECT {.n}, {.s} FROM {from})",
    "{not}EXISTS {read}(SELECT 1 FROM {from} WHERE {condition})",
  ],
  where: ["WHERE {condition}", "WHERE {condition}", "/* WHERE 0; */ where {condition}", "WHERE {hasKey}", ""],
  limit: ["ORDER BY {key} LIMIT {digit}", "ORDER BY {.n} DESC, {key} LIMIT {=2} OFFSET 1"],
  maybeLimit: ["", "", "", "{limit}"],
  with: ["", "", "", "", "", "", "WITH {groups} "],
};

const WRITES: Rules = {
  write: ["{with}{change}{end}"],
  end: ["", "", "", ";", " -- RETURNING *", " /* ; */ ;"],
  change: anyOf("{insert} | {insert} | {insert} | {update} | {update} | {update} | {delete} | {ownersWrite}"),
  or: anyOf(" |  |  |  OR IGNORE |  OR REPLACE |  or replace |  OR ABORT |  OR FAIL"),
  insertVerb: anyOf("INSERT{or} | INSERT OR IGNORE | REPLACE"),
  row: ["({newKey}, {int}, {text}, {real})"],
  rows: ["{row}", "{row}", "{row}, {row}", "{row}, {row}, {row}"],
  selectRows: [
    "{read}SELECT {keyOfRow}, {int}, {text} AS label, {real} FROM {from} WHERE {condition} ORDER BY {key} LIMIT 4",
    "SELECT {newKey}, {int} n, {text}, {real} WHERE true",
  ],
  insert: [
    "{insertVerb} INTO {into} ({keyNames}, n, s, r) VALUES {rows}",
    "{insertVerb} INTO {into} (n, {keyNames}) VALUES ({int}, {newKey})",
    "{insertVerb} INTO {into} {wholeRow}",
    "{insertVerb} INTO {into} ({keyNames}, n, s, r) {selectRows}",
    "INSERT{or} INTO {into}({keyNames}, [n], S, r) VALUES {rows} {upsert}",
    "INSERT INTO {into} ({keyNames}, n, s, r) {selectRows} {upsert}",
  ],
  upsert: [
    "ON CONFLICT DO NOTHING",
    "{conflicting}ON CONFLICT ({keyNames}) DO UPDATE SET {assignments} {where}",
    "{conflicting}ON CONFLICT DO UPDATE SET n = excluded.n + {int}, s = excluded.s",
    "{conflicting}ON CONFLICT ({keyNames}) DO UPDATE SET (n, r) = (excluded.n, {real}) WHERE excluded.n > {.n} ON CONFLICT DO NOTHING",
  ],
  assignments: [
    ...anyOf(`n = {int} | n = {int} | s = {text} | r = {real} | "n" = {int}, s = {text} | r = {int}, s = {=2.0}`),
    ...anyOf("(n, s) = ({int}, {text}) | n = {int}, n = {int} | s = {column n}"),
    "(s, n) = {read}(SELECT {text}, {int} FROM {from} WHERE {condition} ORDER BY {key} LIMIT 1)",
  ],
  update: [
    "UPDATE{or} {target} SET {otherTables}{assignments}{allTables} {where} {maybeLimit}",
    "UPDATE{or} {target} SET {otherTables}{assignments}{allTables} {where}",
    "UPDATE{or} {target} SET ({keyNames}) = ({newKey}) WHERE {hasKey}",
    "UPDATE{or} {target}{join u} SET {assignments} FROM {joined} WHERE {joined id} = {.n} AND {condition}",
    "UPDATE {target}{join t} SET {assignments} FROM {joined} WHERE {joined id} = {.s}",
  ],
  delete: ["DELETE FROM {target} {where} {maybeLimit}", "DELETE FROM {target} WHERE {condition} AND {condition}"],
  ownersWrite: [
    "UPDATE {target m} SET worker = {worker} WHERE {condition}",
    "{insertVerb} INTO {into m} (id, n, worker) VALUES ({newKey}, {int}, {worker})",
  ],
};

const QUERIES: Rules = {
  query: ["{with}{read}{select}"],
  select: [
    "SELECT * FROM {from} {where}",
    "SELECT {key}, {int}, {text} AS label, {real}, typeof({real}) FROM {from} {where}",
    "SELECT {.id}, {int} FROM {from} {where} {limit}{ordered}",
    "SELECT DISTINCT {.s}, {int} FROM {from} {where}",
    "SELECT {.s}, {aggregate} FROM {from} {where} GROUP BY {.s}",
    "SELECT {aggregate}, {aggregate} FROM {from} {where}",
    "SELECT {.id}, sum({.n}) OVER (ORDER BY {key}) FROM {from} {where}",
    "{join}SELECT * FROM {from} {joinKind} {joined} ON {joined n} = {.n} {where}",
    "{join}SELECT {.id}, {int}, {joined s} FROM {from} {joinKind} {joined} ON {condition}",
    "SELECT {int}, {text} FROM {from} {where} {compound} {leave}{read}SELECT {.n}, {.s} FROM {from}",
  ],
  joinKind: anyOf("JOIN | JOIN | LEFT JOIN | LEFT JOIN | FULL JOIN"),
  compound: anyOf("UNION | UNION ALL | EXCEPT | INTERSECT"),
};

export const ORDINARY_RULES: Rules = { ...VALUES, ...EXPRESSIONS, ...WRITES, ...QUERIES };

/** The tables that generated SQL uses. All have the columns `id`, `n`, `s` and `r`, so any statement fits any of them. */

export const SCHEMA = `
CREATE TABLE t (
  id TEXT NOT NULL PRIMARY KEY, n INTEGER, s TEXT DEFAULT 'new', r REAL,
  at TEXT NOT NULL DEFAULT '2021-11-05', ok BOOLEAN, folded TEXT COLLATE NOCASE
);
CREATE INDEX t_n ON t (n);
CREATE INDEX t_s ON t (s);
CREATE TABLE u (
  id INTEGER PRIMARY KEY, n INTEGER NOT NULL DEFAULT 0 CHECK (n <> 13), twice INTEGER AS (n * 2), s TEXT, r REAL
);
CREATE TABLE "two keys" (
  n INTEGER, id TEXT NOT NULL, s TEXT, part INTEGER NOT NULL, r REAL, PRIMARY KEY (part, id)
) STRICT, WITHOUT ROWID;
CREATE TABLE o (id TEXT NOT NULL PRIMARY KEY, n INTEGER, s TEXT, r REAL, oid INTEGER DEFAULT 2, rowid INTEGER DEFAULT 3);
CREATE TABLE k (id BLOB NOT NULL PRIMARY KEY, n INTEGER, s TEXT, r REAL);
-- @owner worker
CREATE TABLE m (id TEXT NOT NULL PRIMARY KEY, n INTEGER, s TEXT, r REAL, worker TEXT);
CREATE VIEW v AS SELECT id, n, s, r FROM t WHERE n > 1;
CREATE VIEW vo AS SELECT id, n, s, r, twice AS oid FROM u;
`;

/** Something that a statement can read. */
export interface Source {
  readonly name: string;
  /** The table whose rows it shows. */
  readonly table: string;
  readonly key: readonly string[];
  /** Completes the names of the rules for its keys, such as `intKey` and `intKeyOfRow`. */
  readonly keyType: "text" | "int" | "pair" | "blob";
  readonly hasRowId: boolean;
  /** Its declared columns that are named like a row id. */
  readonly lookalikes: readonly string[];
  /** The rule for the values that follow `n`, `s` and `r` in an INSERT without a column list. */
  readonly rest?: string;
}

function table(name: string, more: Partial<Source> = {}): Source {
  return { name, table: name, key: ["id"], keyType: "text", hasRowId: true, lookalikes: [], ...more };
}

export const TABLES: readonly Source[] = [
  table("t", { rest: ", {date}, {=true}, {text}" }),
  table("u", { keyType: "int", rest: "" }),
  table("two keys", { key: ["id", "part"], keyType: "pair", hasRowId: false }),
  table("o", { lookalikes: ["oid", "rowid"], rest: ", {int}, {int}" }),
  table("k", { keyType: "blob", rest: "" }),
  table("m", { rest: ", {worker}" }),
];

export const VIEWS: readonly Source[] = [
  table("v", { table: "t", hasRowId: false }),
  table("vo", { table: "u", keyType: "int", hasRowId: false, lookalikes: ["oid"] }),
];

/** A common table expression with one row for each `n` of another table. */
export function groupsOf(from: string, name: string): Source {
  return table(name, { table: from, keyType: "int", hasRowId: false });
}

/** The transactions that fill the empty tables. Only a row's owner can give it to another worker, hence the second. */
export const FIRST_ROWS: readonly string[] = [
  `INSERT INTO t VALUES ('c', 1, 'a', 0.5, '2019-03-01', 1, 'Web'), ('a', 2, 'web', 2, '2020-10-07', 0, 'web'),
     ('d', 5, '12', NULL, '2021-12-24', NULL, 'db'), ('b', NULL, 'b', -1.25, '2024-01-09', 1, NULL);;
   INSERT INTO u VALUES (7, 2, 'a', 1.5), (2, 1, 'c', NULL), (4, 5, NULL, 4);;
   INSERT INTO "two keys" VALUES (1, 'a', 'b', 1, 0.25), (4, 'a', 'web', 2, 3), (2, 'b', NULL, 1, NULL);;
   INSERT INTO o VALUES ('b', 2, 'a', 1, 4, 1), ('a', 3, '2', 2.5, 2, 7), ('e', 7, 'd', NULL, 1, 2);;
   INSERT INTO k VALUES (1, 1, 'a', 1), (2.0, 2, 'b', 2), ('a', 4, '1', NULL), (x'01', 0, NULL, 0.5);;
   INSERT INTO m VALUES ('a', 1, 'a', 1, {me}), ('b', 2, 'web', 2, NULL), ('c', 3, 'b', NULL, {me})`,
  "UPDATE m SET worker = 'other' WHERE id = 'c'",
];

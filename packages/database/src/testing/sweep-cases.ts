/**
 * The values, tables and statements of the sweep in `released-values.cpu.slow.test.ts`. A recording knows each case
 * by its name, so a change to this file needs a new recording, made by the same release.
 */
import type { SqlValue, Write } from "@patina/base";

const TWO_63 = 2n ** 63n;
/** The distance between neighbouring reals just above 2^63. Below it, the distance is half of this. */
const REAL_STEP = 2048;

const INTEGERS = [0n, 1n, -1n, 2n ** 47n, 2n ** 53n + 1n, TWO_63 - 1n, -TWO_63, 1n - TWO_63];
const LARGE_REALS = [2 ** 63 - REAL_STEP / 2, 2 ** 63, 2 ** 63 + REAL_STEP, Infinity].flatMap((real) => [real, -real]);
const ROUND_REALS = [0, -0, 1, -0.5, 2.5, 1e15, 1e16, 2 ** 53];
const LONG_REALS = [0.1 + 0.2, 1 / 3, 0.49999999999999994, 2.675, Number.MIN_VALUE, Number.MAX_VALUE];
const LARGE_NUMERALS = [TWO_63 - 1n, TWO_63, -TWO_63, -TWO_63 - 1n, `${-TWO_63}.0`, 2n ** 53n + 1n].map(String);
const NUMERALS = ["-0", "-0.0", "1.0", "1.10", " 1 ", "007", "1e5", "1e999", "-1e-999", "0.1234567890123456789012"];
const NEAR_NUMERALS = ["0x10", "1_000", "1x", "Inf", "-inf", "Infinity", "NaN", "1\0"];
const TEXTS = ["", "a\0b", "\uFEFFé", "2023-02-31", "2024-02-29T23:59:59.9996+02:00", '{"a":-0.0}', "[1e400]"];
const BLOBS = [Uint8Array.of(), Uint8Array.of(0), Uint8Array.of(0x31)];

export const VALUES: readonly SqlValue[] = [
  [null],
  INTEGERS,
  LARGE_REALS,
  ROUND_REALS,
  LONG_REALS,
  LARGE_NUMERALS,
  NUMERALS,
  NEAR_NUMERALS,
  TEXTS,
  BLOBS,
].flat();

/** Writes a value as SQL. The text is different for each type and value, so it also serves to compare them. */
export function literalOf(value: SqlValue): string {
  if (value === null) return "NULL";
  if (value instanceof Uint8Array) return `x'${Buffer.from(value).toString("hex")}'`;
  if (typeof value === "string") return `'${value.replaceAll("'", "''").replaceAll("\0", "' || char(0) || '")}'`;
  if (typeof value === "bigint") return String(value);
  return Object.is(value, -0) ? "-0.0" : value.toExponential().replace("Infinity", "9e999");
}

/** A table that stores the swept value in `v`. Each write has its own `id`, and `other` is an unrelated column. */
export interface SweptTable {
  readonly name: string;
  readonly sql: string;
  /** The columns whose contents are compared. */
  readonly columns: string;
  /** The name of a route that is not used for this table. */
  readonly skippedRoute?: string;
}

interface TableParts {
  readonly key?: string;
  /** The definition of the generated column `g`. */
  readonly generated?: string;
  readonly options?: string;
  /** What follows the table's name in a CREATE INDEX. */
  readonly index?: string;
}

function table(name: string, v: string, { key = "id", generated, options = "", index }: TableParts = {}): SweptTable {
  const columns = `id TEXT NOT NULL DEFAULT '', v ${v}, other INTEGER${generated === undefined ? "" : `, g ${generated}`}`;
  const indexSql = index === undefined ? "" : `CREATE INDEX ${name}_index ON ${name} ${index};`;
  const sql = `CREATE TABLE ${name} (${columns}, PRIMARY KEY (${key})) ${options}; ${indexSql}`;
  return { name, sql, columns: generated === undefined ? "v" : "v, g" };
}

/** One type for each affinity. */
const TYPES = ["INTEGER", "REAL", "TEXT", "BLOB", "NUMERIC"];
const STRICT_TYPES = ["INTEGER", "REAL", "TEXT", "BLOB"];
const STRICT = { options: "STRICT" };

export const TABLES = {
  "value columns": [
    ...[...TYPES, "BOOLEAN", "DATETIME", "JSON"].map((type) => table(`value_${type}`, type)),
    ...[...STRICT_TYPES, "ANY"].map((type) => table(`strict_${type}`, type, STRICT)),
    table("untyped", ""),
  ],
  keys: [
    ...[...TYPES, "UUID"].map((type) => table(`key_${type}`, `${type} NOT NULL`, { key: "id, v" })),
    ...STRICT_TYPES.map((type) => table(`strict_key_${type}`, `${type} NOT NULL`, { key: "id, v", ...STRICT })),
    table("without_rowid", "INT NOT NULL", { key: "id, v", options: "WITHOUT ROWID" }),
    // 0.7.0 damages its digest if an object gives the real -2^63 for an existing rowid.
    { ...table("rowid_key", "INTEGER", { key: "v" }), skippedRoute: "object" },
  ],
  "generated columns": [
    table("generated_integer", "REAL", { generated: "INTEGER AS (ceil(v))" }),
    table("generated_strict", "REAL", { generated: "INTEGER AS (ceil(v))", ...STRICT }),
    table("generated_text", "REAL", { generated: "TEXT AS (v) STORED" }),
    table("generated_real", "TEXT", { generated: "REAL AS (v) STORED", index: "(g)" }),
  ],
  checks: [
    table("check_type", "INTEGER CHECK (typeof(v) = 'integer')"),
    table("check_length", "REAL CHECK (length(v) <= 3)"),
    table("check_cast", "TEXT CHECK (CAST(v AS REAL) < 100)"),
    table("check_round", "REAL CHECK (round(v) <> 0)"),
  ],
  indexes: [
    table("index_plain", "NUMERIC", { index: "(v)" }),
    table("index_text", "REAL", { index: "(v || '')" }),
    table("index_round", "REAL", { index: "(round(v))" }),
    table("index_partial", "TEXT", { index: "(id) WHERE v + 0 > 5" }),
  ],
} as const satisfies Record<string, readonly SweptTable[]>;

/** A way to bring a value into the column `v` of a new row. */
export type Route = (table: string, id: string, value: SqlValue) => Write;

/** A route of statements in which `$t` stands for the table, `$v` for the value as a literal, and `:v` for its parameter. */
function statements(origin: { readonly typed?: true }, ...texts: string[]): Route {
  return (name, id, v) => ({
    kind: "statements",
    statements: texts.map((text) => ({
      sql: text.replace("$t", name).replace("$v", () => literalOf(v)),
      params: text.includes(":v") ? { id, v: origin.typed === true ? asPlainJson(v) : v } : { id },
      ...origin,
    })),
  });
}

/** A user's whole parameter always reached the database of 0.7.0 as an integer, so there is no real to compare with. */
function asPlainJson(value: SqlValue): SqlValue {
  return typeof value === "number" && Number.isSafeInteger(value) ? BigInt(value) : value;
}

function object(origin: { readonly typed?: true }): Route {
  return (name, id, v) => ({ kind: "rows", rows: [{ table: name, values: { id, v }, ...origin }] });
}

const TYPED = { typed: true } as const;
const INSERT = "INSERT INTO $t (id, v)";
/** Where `v` is the whole key, an INSERT would only report that an equal value was there first. */
const REPLACE = "REPLACE INTO $t (id, v)";
/** Creates a row to update. Every column but a STRICT BLOB accepts its value. */
const INSERT_PLACEHOLDER = `${INSERT} VALUES (:id, 7)`;

export const BY_LITERAL = statements({}, `${REPLACE} VALUES (:id, $v)`);

export const ROUTES: Readonly<Record<string, Route>> = {
  literal: BY_LITERAL,
  parameter: statements({}, `${REPLACE} VALUES (:id, :v)`),
  "typed parameter": statements(TYPED, `${INSERT} VALUES (:id, :v)`),
  product: statements(TYPED, `${INSERT} VALUES (:id, :v * 1.0)`),
  "through text": statements(TYPED, `${INSERT} VALUES (:id, CAST($v AS TEXT))`),
  "select *": statements(TYPED, `${INSERT} SELECT * FROM (SELECT :id, $v)`),
  update: statements(TYPED, INSERT_PLACEHOLDER, "UPDATE $t SET v = coalesce($v, NULL) WHERE id = :id"),
  upsert: statements({}, INSERT_PLACEHOLDER, `${INSERT_PLACEHOLDER} ON CONFLICT DO UPDATE SET v = :v`),
  object: object({}),
  "typed object": object(TYPED),
};

const DEFAULTS = [
  ["0", "0.0", "-0.0", "'-0.0'", "1.0", "1.10", "-1e2", "0.30000000000000004", "9e999", "'Inf'", "'007'", "x'31'"],
  ["TRUE", "0x10", "9007199254740993", "9223372036854775808", "-9223372036854775808", "-9223372036854775808.0"],
].flat();

/** The definitions of the columns that are added to a table with a row, by the table's options. */
export const ADDED_COLUMNS = {
  "": [...TYPES, ""].flatMap((type) => DEFAULTS.map((value) => `${type} DEFAULT ${value}`)),
  STRICT: ["INTEGER", "REAL", "ANY"].flatMap((type) => DEFAULTS.map((value) => `${type} DEFAULT ${value}`)),
} as const;

/**
 * Expressions of `v` that a CHECK, an index or a generated column may contain. The last digits of functions such as
 * `sin` depend on the system's C library, so those are left out.
 */
export const EXPRESSIONS = [
  ["v + 0", "v * 1.0", "v / 2", "v % 2", "-v", "v | 0", "v || ''", "v > 0", "v = 1", "NOT v", "v LIKE '1%'"],
  TYPES.map((type) => `CAST(v AS ${type})`),
  ["abs", "ceil", "floor", "trunc", "round", "sign", "sqrt"].map((name) => `${name}(v)`),
  ["length", "octet_length", "lower", "upper", "trim", "hex", "unhex", "quote", "unicode"].map((name) => `${name}(v)`),
  ["date", "time", "datetime", "julianday", "unixepoch"].map((name) => `${name}(v)`),
  ["json", "json_valid", "json_type", "json_quote"].map((name) => `${name}(v)`),
  ["round(v, 2)", "typeof(log(0.5, v))", "max(v, 0)", "substr(v, 2)", "substr(v, -2)", "instr(v, '0')"],
  ["replace(v, '0', '')", "concat(v, 1)", "format('%d %.2f %g %s', v, v, v, v)", "v ->> 'a'", "v ->> 0"],
  ["datetime(v, 'unixepoch')", "date(v, '+1 month')", "date(v, 'subsec')", "strftime('%Y %j %W %f', v)"],
].flat();

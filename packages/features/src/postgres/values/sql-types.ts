/**
 * The PostgreSQL types that the listener's compiler gives to expressions, with their mappings from PostgreSQL's type
 * ids (oids) and from SQLite's declared column types. SQLite has far fewer types, so values are represented as follows:
 *
 *   bool                     0 or 1
 *   numeric                  a number, rounded as a decimal
 *   date, timestamp(tz)      text in UTC that sorts chronologically: `2026-03-01`, `2026-03-01 10:00:30.5`
 *   interval                 microseconds
 *   json, arrays             JSON text
 *   any                      whatever a column without a declared type holds
 *   unknown                  a string literal, NULL or parameter that takes its type from its context
 */
export type Scalar =
  | "bool"
  | "int8"
  | "numeric"
  | "float8"
  | "text"
  | "bytea"
  | "date"
  | "timestamp"
  | "timestamptz"
  | "interval"
  | "json"
  | "regclass"
  | "any"
  | "unknown";
export type SqlType = Scalar | `${Scalar}[]`;

export interface Shape {
  readonly type: SqlType;
  /** The number of decimal places of a numeric, if it can be inferred from the statement. */
  readonly scale?: number | undefined;
}

/**
 * Each entry has PostgreSQL's name, its oid, the oid of its array type, and the compiler's type. If several entries
 * have the same compiler type, clients are told the first.
 */
// oxfmt-ignore
const KNOWN: readonly (readonly [string, number, number, Scalar])[] = [
  ["bool", 16, 1000, "bool"], ["bytea", 17, 1001, "bytea"],
  ["int8", 20, 1016, "int8"], ["int4", 23, 1007, "int8"], ["int2", 21, 1005, "int8"], ["oid", 26, 1028, "int8"],
  ["numeric", 1700, 1231, "numeric"], ["float8", 701, 1022, "float8"], ["float4", 700, 1021, "float8"],
  ["text", 25, 1009, "text"], ["varchar", 1043, 1015, "text"], ["bpchar", 1042, 1014, "text"], ["name", 19, 1003, "text"],
  ["char", 18, 1002, "text"], ["uuid", 2950, 2951, "text"], ["json", 114, 199, "json"], ["jsonb", 3802, 3807, "json"],
  ["date", 1082, 1182, "date"], ["timestamp", 1114, 1115, "timestamp"], ["timestamptz", 1184, 1185, "timestamptz"],
  ["interval", 1186, 1187, "interval"],
];

/** Patterns for the type names in SQLite's table declarations. The first match wins. */
const DECLARED: readonly (readonly [RegExp, Scalar])[] = [
  [/BOOL/i, "bool"],
  [/TIMESTAMP|DATETIME/i, "timestamptz"],
  [/^DATE$/i, "date"],
  [/INT/i, "int8"],
  [/CHAR|CLOB|TEXT|JSON|UUID/i, "text"],
  [/BLOB|BYTEA/i, "bytea"],
  [/REAL|FLOA|DOUB/i, "float8"],
  [/NUMERIC|DECIMAL/i, "numeric"],
];

export function declaredType(name: string): Scalar {
  const [, type] = DECLARED.find(([pattern]) => pattern.test(name)) ?? [];
  return type ?? "any";
}

export function typeNamed(name: string): Scalar | undefined {
  const [, , , type] = KNOWN.find(([known]) => known === name) ?? [];
  return type;
}

export function typeWithOid(oid: number): SqlType | undefined {
  const [, scalarOid, , type] = KNOWN.find(([, scalar, array]) => oid === scalar || oid === array) ?? [];
  return type === undefined || scalarOid === oid ? type : `${type}[]`;
}

/** Returns 0 for a type that PostgreSQL lacks, which leaves the choice to the client. */
export function oidOf(type: SqlType): number {
  const item = itemOf(type);
  const [, scalarOid, arrayOid] = KNOWN.find(([, , , known]) => known === (item ?? type)) ?? [];
  return (item === undefined ? scalarOid : arrayOid) ?? 0;
}

/** Returns an array's item type, or undefined if the type is not an array. */
export function itemOf(type: SqlType): Scalar | undefined {
  return type.endsWith("[]") ? (type.slice(0, -2) as Scalar) : undefined;
}

export function isTime(type: SqlType): type is "date" | "timestamp" | "timestamptz" {
  return type === "date" || type === "timestamp" || type === "timestamptz";
}

export function isNumber(type: SqlType): boolean {
  return type === "int8" || type === "numeric" || type === "float8";
}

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

/** `type` is the compiler's type. If several entries share it, clients are told the first. */
const POSTGRES_TYPES: readonly { name: string; oid: number; arrayOid: number; type: Scalar }[] = [
  { name: "bool", oid: 16, arrayOid: 1000, type: "bool" },
  { name: "bytea", oid: 17, arrayOid: 1001, type: "bytea" },
  { name: "int8", oid: 20, arrayOid: 1016, type: "int8" },
  { name: "int4", oid: 23, arrayOid: 1007, type: "int8" },
  { name: "int2", oid: 21, arrayOid: 1005, type: "int8" },
  { name: "oid", oid: 26, arrayOid: 1028, type: "int8" },
  { name: "numeric", oid: 1700, arrayOid: 1231, type: "numeric" },
  { name: "float8", oid: 701, arrayOid: 1022, type: "float8" },
  { name: "float4", oid: 700, arrayOid: 1021, type: "float8" },
  { name: "text", oid: 25, arrayOid: 1009, type: "text" },
  { name: "varchar", oid: 1043, arrayOid: 1015, type: "text" },
  { name: "bpchar", oid: 1042, arrayOid: 1014, type: "text" },
  { name: "name", oid: 19, arrayOid: 1003, type: "text" },
  { name: "char", oid: 18, arrayOid: 1002, type: "text" },
  { name: "uuid", oid: 2950, arrayOid: 2951, type: "text" },
  { name: "json", oid: 114, arrayOid: 199, type: "json" },
  { name: "jsonb", oid: 3802, arrayOid: 3807, type: "json" },
  { name: "date", oid: 1082, arrayOid: 1182, type: "date" },
  { name: "timestamp", oid: 1114, arrayOid: 1115, type: "timestamp" },
  { name: "timestamptz", oid: 1184, arrayOid: 1185, type: "timestamptz" },
  { name: "interval", oid: 1186, arrayOid: 1187, type: "interval" },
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
  return POSTGRES_TYPES.find((entry) => entry.name === name)?.type;
}

export function typeWithOid(oid: number): SqlType | undefined {
  const entry = POSTGRES_TYPES.find((it) => it.oid === oid || it.arrayOid === oid);
  if (entry === undefined) return undefined;
  return entry.oid === oid ? entry.type : `${entry.type}[]`;
}

/** Returns 0 for a type that PostgreSQL lacks, which leaves the choice to the client. */
export function oidOf(type: SqlType): number {
  const item = arrayItemTypeOf(type);
  const entry = POSTGRES_TYPES.find((it) => it.type === (item ?? type));
  if (entry === undefined) return 0;
  return item === undefined ? entry.oid : entry.arrayOid;
}

/** Returns an array's item type, or undefined if the type is not an array. */
export function arrayItemTypeOf(type: SqlType): Scalar | undefined {
  return type.endsWith("[]") ? (type.slice(0, -2) as Scalar) : undefined;
}

export function isTime(type: SqlType): type is "date" | "timestamp" | "timestamptz" {
  return type === "date" || type === "timestamp" || type === "timestamptz";
}

export function isNumber(type: SqlType): boolean {
  return type === "int8" || type === "numeric" || type === "float8";
}

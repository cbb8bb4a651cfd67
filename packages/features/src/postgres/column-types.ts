/** The PostgreSQL types that columns are announced with. A cell reaches the listener as text, and must have its type's form. */

export interface ColumnType {
  readonly oid: number;
  /** As in pg_type, and as in SQL. */
  readonly name: string;
  readonly sqlName: string;
  /** In bytes; -1 if it varies. */
  readonly size: number;
  readonly form: RegExp;
  readonly text?: (cell: string) => string;
  readonly binary: (cell: string) => Buffer;
}

export const EPOCH_MS = Date.UTC(2000, 0, 1);

function eightBytes(value: bigint | number): Buffer {
  const bytes = Buffer.alloc(8);
  if (typeof value === "bigint") bytes.writeBigInt64BE(value);
  else bytes.writeDoubleBE(value);
  return bytes;
}

function microseconds(cell: string): bigint {
  const seconds = (Date.parse(`${cell.slice(0, 10)}T${cell.slice(11, 19)}Z`) - EPOCH_MS) / 1000;
  return BigInt(seconds) * 1_000_000n + BigInt(Math.round(Number.parseFloat(`0${cell.slice(19)}`) * 1e6));
}

export const TEXT: ColumnType = {
  oid: 25,
  name: "text",
  sqlName: "text",
  size: -1,
  form: /^/,
  binary: (cell) => Buffer.from(cell),
};
export const INT8: ColumnType = {
  oid: 20,
  name: "int8",
  sqlName: "bigint",
  size: 8,
  form: /^-?\d+$/,
  binary: (cell) => eightBytes(BigInt(cell)),
};
export const FLOAT8: ColumnType = {
  oid: 701,
  name: "float8",
  sqlName: "double precision",
  size: 8,
  form: /^-?(\d+(\.\d+)?(e[-+]\d+)?|Infinity)$/,
  binary: (cell) => eightBytes(Number(cell)),
};
export const BYTEA: ColumnType = {
  oid: 17,
  name: "bytea",
  sqlName: "bytea",
  size: -1,
  form: /^\\x[\da-f]*$/,
  binary: (cell) => Buffer.from(cell.slice(2), "hex"),
};
export const BOOL: ColumnType = {
  oid: 16,
  name: "bool",
  sqlName: "boolean",
  size: 1,
  form: /^[01]$/,
  text: (cell) => (cell === "1" ? "t" : "f"),
  binary: (cell) => Buffer.of(Number(cell)),
};
/** SQLite's times are in UTC. Without a zone, clients would read them in their own. */
export const TIMESTAMP: ColumnType = {
  oid: 1184,
  name: "timestamptz",
  sqlName: "timestamp with time zone",
  size: 8,
  form: /^\d{4}-\d\d-\d\d[ T]\d\d:\d\d:\d\d(\.\d+)?Z?$/,
  text: (cell) => `${cell.replace("T", " ").replace("Z", "")}+00`,
  binary: (cell) => eightBytes(microseconds(cell)),
};

export const COLUMN_TYPES: readonly ColumnType[] = [TEXT, INT8, FLOAT8, BYTEA, BOOL, TIMESTAMP];

const DECLARED: readonly (readonly [RegExp, ColumnType])[] = [
  [/BOOL/i, BOOL],
  [/TIMESTAMP|DATETIME/i, TIMESTAMP],
  [/INT/i, INT8],
  [/CHAR|CLOB|TEXT/i, TEXT],
  [/BLOB|BYTEA/i, BYTEA],
  [/REAL|FLOA|DOUB|NUMERIC|DECIMAL/i, FLOAT8],
];

/** Undefined for a column that may hold anything. */
export function declaredType(name: string): ColumnType | undefined {
  return DECLARED.find(([pattern]) => pattern.test(name))?.[1];
}

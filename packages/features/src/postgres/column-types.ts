/**
 * The column types that the PostgreSQL listener reports to its clients. Query results reach the listener as text, so
 * each type also has a function that converts that text to PostgreSQL's binary format, for clients that request it.
 */
import { DAY, intervalOf, microsOf, YEAR_2000 } from "./values/times.ts";

export interface ColumnType {
  readonly oid: number;
  /** The type's name in `pg_type`, such as `int8`. `sqlName` is its name in SQL, such as `bigint`. */
  readonly name: string;
  readonly sqlName: string;
  /** The size in bytes, or -1 if it varies. */
  readonly size: number;
  readonly binary: (cell: string) => Buffer;
}

function eightBytes(value: bigint | number): Buffer {
  const bytes = Buffer.alloc(8);
  if (typeof value === "bigint") bytes.writeBigInt64BE(value);
  else bytes.writeDoubleBE(value);
  return bytes;
}

const fourBytes = (value: bigint): Buffer => eightBytes(value).subarray(4);
const timeBytes = (cell: string): Buffer => eightBytes(microsOf(cell) - YEAR_2000);
const dateBytes = (cell: string): Buffer => fourBytes((microsOf(cell) - YEAR_2000) / DAY);

/** Encodes an interval as microseconds, days and months. A result never has months. */
function intervalBytes(cell: string): Buffer {
  const { micros } = intervalOf(cell);
  return Buffer.concat([eightBytes(micros % DAY), fourBytes(micros / DAY), fourBytes(0n)]);
}

const TEXT: ColumnType = { oid: 25, name: "text", sqlName: "text", size: -1, binary: (cell) => Buffer.from(cell) };

// oxfmt-ignore
export const COLUMN_TYPES: readonly ColumnType[] = [
  TEXT,
  { oid: 20, name: "int8", sqlName: "bigint", size: 8, binary: (cell) => eightBytes(BigInt(cell)) },
  { oid: 701, name: "float8", sqlName: "double precision", size: 8, binary: (cell) => eightBytes(Number(cell)) },
  { oid: 17, name: "bytea", sqlName: "bytea", size: -1, binary: (cell) => Buffer.from(cell.slice(2), "hex") },
  { oid: 16, name: "bool", sqlName: "boolean", size: 1, binary: (cell) => Buffer.of(Number(cell === "t")) },
  { oid: 1184, name: "timestamptz", sqlName: "timestamp with time zone", size: 8, binary: timeBytes },
  { oid: 1114, name: "timestamp", sqlName: "timestamp without time zone", size: 8, binary: timeBytes },
  { oid: 1082, name: "date", sqlName: "date", size: 4, binary: dateBytes },
  { oid: 1186, name: "interval", sqlName: "interval", size: 16, binary: intervalBytes },
];

/** Returns the type that clients are told: `float8` for `numeric`, and `text` for any type not listed above. */
export function wireTypeOf(type: string): ColumnType {
  return COLUMN_TYPES.find(({ name }) => name === (type === "numeric" ? "float8" : type)) ?? TEXT;
}

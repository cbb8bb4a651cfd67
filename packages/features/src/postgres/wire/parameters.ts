/** The values of a statement's parameters, from text or binary form. */
import { isUtf8 } from "node:buffer";
import type { SqlValue } from "@patina/base";
import { BOOL, BYTEA, EPOCH_MS } from "../column-types.js";
import { PostgresError } from "./errors.js";

const UNTYPED = [0, 705];
const INTEGERS = [20, 21, 23, 26];
const REALS = [700, 701];
const NUMERIC = 1700;
const TEXTS = [18, 19, 25, 114, 1042, 1043];
const TIMES = [1114, 1184];

export function parameterOf(bytes: Buffer | null, oid: number, isBinary: boolean): SqlValue {
  if (bytes === null) return null;
  const isText = !isBinary || TEXTS.includes(oid);
  const value = isText ? fromText(bytes.toString(), oid) : fromBinary(bytes, oid);
  if (value !== undefined && (!isText || isUtf8(bytes))) return value;
  throw new PostgresError("22P02", `a parameter cannot be read as type ${oid}`, "Send it as text in UTF-8.");
}

function fromText(text: string, oid: number): SqlValue | undefined {
  const fits = /^-?\d{1,19}$/.test(text) && BigInt.asIntN(64, BigInt(text)) === BigInt(text);
  const integer = fits ? BigInt(text) : undefined;
  const real = text.trim() === "" || Number.isNaN(Number(text)) ? undefined : Number(text);
  if (INTEGERS.includes(oid)) return integer;
  if (REALS.includes(oid)) return real;
  if (oid === NUMERIC) return integer ?? real;
  if (oid === BOOL.oid) return /^(t|y|on|1)/i.test(text) ? 1n : 0n;
  if (oid === BYTEA.oid) return BYTEA.form.test(text.toLowerCase()) ? BYTEA.binary(text) : undefined;
  if (!UNTYPED.includes(oid)) return text;
  // SQLite would find any text greater than `count(*)`. A number turns back into the same text beside a column of text.
  const number = integer ?? (/^-?\d+\.\d+$/.test(text) && text.length <= 16 ? real : undefined);
  return number !== undefined && String(number) === text ? number : text;
}

function fromBinary(bytes: Buffer, oid: number): SqlValue | undefined {
  const { length } = bytes;
  if (oid === BYTEA.oid || UNTYPED.includes(oid)) return Buffer.from(bytes);
  if (![1, 2, 4, 8].includes(length)) return undefined;
  const integer = length === 8 ? bytes.readBigInt64BE() : BigInt(bytes.readIntBE(0, length));
  if (INTEGERS.includes(oid) || oid === BOOL.oid) return integer;
  if (REALS.includes(oid) && length >= 4) return length === 8 ? bytes.readDoubleBE() : bytes.readFloatBE();
  if (!TIMES.includes(oid)) return undefined;
  const time = new Date(EPOCH_MS + Number(integer / 1000n));
  if (Number.isNaN(time.getTime())) return undefined; // Such as PostgreSQL's `infinity`.
  return time
    .toISOString()
    .replace("T", " ")
    .replace(/(\.000)?Z$/, "");
}

/**
 * Implements PostgreSQL's mathematical functions on doubles.
 *
 * `functions.ts` registers each entry with SQLite as `patina_NAME`, and compiled PostgreSQL queries call it.
 * It converts each argument with `toFiniteNumber`, and rejects a result that is not finite, as for `sqrt(-1)`.
 */
import type { SqlValue } from "@patina/base";
import { unsupported } from "../refusals.ts";
import { outOfRange, roundFloat } from "../values/numbers.ts";
import { SECOND, timeText } from "../values/times.ts";

// oxfmt-ignore
export const NUMBER_FUNCTIONS: Readonly<Record<string, (...args: number[]) => SqlValue | boolean>> = {
  sqrt: Math.sqrt, ln: Math.log, log: Math.log10, log10: Math.log10, log2: Math.log2, power, pow: power,
  exp: (exponent) => rejectUnderflow(Math.exp(exponent)),
  sin: Math.sin, cos: Math.cos, tan: Math.tan, asin: Math.asin, acos: Math.acos, atan: Math.atan, atan2: Math.atan2,
  degrees: (angle) => angle / (Math.PI / 180), radians: (angle) => angle * (Math.PI / 180), round_float: roundFloat,
  to_timestamp: unixSecondsToTime,
};

export function toFiniteNumber(value: SqlValue): number {
  if (Number.isFinite(Number(value))) return Number(value);
  throw unsupported(`${String(value)} as the argument of this function`, "Leave such values out.");
}

/** Reports an underflow, for a function whose true result is never 0. */
function rejectUnderflow(result: number): number {
  if (result === 0) throw outOfRange();
  return result;
}

function power(base: number, exponent: number): number {
  return base === 0 ? base ** exponent : rejectUnderflow(base ** exponent);
}

function unixSecondsToTime(seconds: number): string {
  const wholeSeconds = Math.floor(seconds);
  const micros = Math.round((seconds - wholeSeconds) * 1e6);
  return timeText(BigInt(wholeSeconds) * SECOND + BigInt(micros));
}

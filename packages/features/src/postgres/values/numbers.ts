/**
 * Rounds and formats numbers as PostgreSQL does, so that the PostgreSQL listener returns the same digits. The rules
 * differ between `numeric` (decimal) and `double precision` (float), although Patina holds both as doubles.
 */
import { sqlStateError, unsupported } from "../refusals.ts";

/** Rounds a `numeric`, by default with halves away from zero. It works in decimal, so 1.005 becomes 1.01. */
export function roundDecimal(value: number, digits: number, round: (it: number) => number = Math.round): number {
  const scaled = shift(Math.abs(value), digits);
  const mayHaveFraction = scaled < Number.MAX_SAFE_INTEGER;
  if (!mayHaveFraction) return value;
  const magnitude = shift(round(scaled), -digits);
  return Math.sign(value) * magnitude + 0; // Adding 0 turns -0 into 0.
}

/** Moves the decimal point to the right by changing the exponent, because multiplying would add a rounding error. */
function shift(value: number, digits: number): number {
  const [mantissa, exponent] = value.toExponential().split("e");
  return Number(`${mantissa}e${Number(exponent) + digits}`);
}

/** Rounds a `double precision`: halves go to the nearest even integer. */
export function roundFloat(value: number): number {
  const rounded = Math.round(value);
  const roundedHalfUpToOdd = rounded - value === 0.5 && rounded % 2 !== 0;
  return roundedHalfUpToOdd ? rounded - 1 : rounded;
}

export function floatText(value: number): string {
  const size = Math.abs(value);
  if (size === 0 || size === Infinity || (size >= 1e-4 && size < 1e15)) return String(value);
  // PostgreSQL pads the exponent to two digits, as in `1e-05`.
  return value.toExponential().replace(/e([-+])(\d)$/, (_, sign: string, digit: string) => `e${sign}0${digit}`);
}

/**
 * Formats a `numeric` with `scale` decimal places. It pads with zeros, because `toFixed` would expose binary rounding
 * errors.
 */
export function decimalText(value: number | bigint, scale: number | undefined): string {
  const text = String(value);
  if (scale === undefined || scale === 0 || /Inf|e\+/.test(text)) return text;
  // A tiny value such as `1e-7` has no decimal places to pad, so it does need `toFixed`.
  if (text.includes("e")) return Number(value).toFixed(scale);
  const [whole, fraction = ""] = text.split(".");
  return `${whole}.${fraction.padEnd(scale, "0")}`;
}

export function outOfRange(): Error {
  return sqlStateError("22003", "value out of range for type double precision", "Leave such values out.");
}

/**
 * Returns the value, or throws if it has overflowed. A numeric is held as a double, whose range is smaller than
 * PostgreSQL's. If `mayBeZero` is false, the true value is not zero, so 0 is rejected as an underflow.
 */
export function checkedNumeric(value: number, mayBeZero = true): number {
  if (Number.isFinite(value) && (mayBeZero || value !== 0)) return value;
  throw unsupported("a numeric beyond the range of double precision", "Leave such values out.");
}

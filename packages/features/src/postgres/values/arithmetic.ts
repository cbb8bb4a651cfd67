/**
 * Implements arithmetic on integers, floats and decimals by PostgreSQL's rules, for the SQL functions that compiled
 * queries call. PostgreSQL reports overflow and division by zero as errors, whereas SQLite carries on with a real, an
 * infinity or NULL. A `numeric` is stored as a double but calculated in decimal, so that 0.1 + 0.2 is 0.3.
 */
import { sqlStateError, unsupported } from "../refusals.ts";
import { checkedNumeric, outOfRange, roundDecimal } from "./numbers.ts";
import { checkedInt64, fromText, type Value } from "./text-forms.ts";

/** The number `digits` × 10 ^ `exponent`. */
export interface Decimal {
  readonly digits: bigint;
  readonly exponent: number;
}

/**
 * Extra digits for a division, so that the quotient has more than a double can hold even if the divisor has 19 digits.
 */
const QUOTIENT_DIGITS = 40;
/**
 * The powers of ten that a double holds exactly, like the integers up to `SAFE`. Dividing two such numbers rounds
 * correctly.
 */
const POWERS = Array.from({ length: 23 }, (_, i) => Number(`1e${i}`));
const SAFE = BigInt(Number.MAX_SAFE_INTEGER);

/** Returns the value unchanged, but throws if it is zero. */
export function checkedDivisor<T extends Value>(value: T): T {
  if (Number(value) === 0) throw sqlStateError("22012", "division by zero", "Divide by nullif(value, 0).");
  return value;
}

/** Parses the value if necessary, because SQLite lets a numeric column hold text. */
function numberOf(value: Value): number | bigint {
  return typeof value === "number" || typeof value === "bigint" ? value : numberOf(fromText(String(value), "numeric"));
}

function integerOf(value: Value): bigint {
  const number = numberOf(value);
  if (typeof number === "bigint" || Number.isSafeInteger(number)) return BigInt(number);
  throw sqlStateError(
    "42804",
    `the value ${number} is not a valid bigint`,
    "Cast the column to float8, or correct the row.",
  );
}

function applyToIntegers(operator: string, left: bigint, right: bigint): bigint {
  if (operator === "+") return left + right;
  if (operator === "-") return left - right;
  if (operator === "*") return left * right;
  return operator === "/" ? left / checkedDivisor(right) : left % checkedDivisor(right);
}

export function integerResult(operator: string, left: Value, right: Value): bigint {
  return checkedInt64(applyToIntegers(operator, integerOf(left), integerOf(right)));
}

function applyToFloats(operator: string, left: number, right: number): number {
  if (operator === "+") return left + right;
  if (operator === "-") return left - right;
  if (operator === "*") return left * right;
  return operator === "/" ? left / checkedDivisor(right) : left % checkedDivisor(right);
}

export function floatResult(operator: string, one: Value, other: Value): number {
  const [left, right] = [Number(numberOf(one)), Number(numberOf(other))];
  const result = applyToFloats(operator, left, right);
  if (Number.isNaN(result)) throw unsupported("NaN", "Leave out infinite values.");
  const underflows = result === 0 && left !== 0 && right !== 0 && (operator === "*" || operator === "/");
  if (Number.isFinite(left) && Number.isFinite(right) && (underflows || !Number.isFinite(result))) throw outOfRange();
  return result;
}

/**
 * Converts a double through its shortest decimal text, which recovers the digits that it was originally written with.
 */
export function decimalOf(value: Value): Decimal {
  const number = numberOf(value);
  if (typeof number === "bigint" || Number.isSafeInteger(number)) return { digits: BigInt(number), exponent: 0 };
  const text = String(checkedNumeric(number));
  // The text has a form such as `1.25` or `1.25e-7`. Each digit after the point lowers the exponent by one.
  const [point, exponentAt] = [text.indexOf("."), text.indexOf("e")];
  const end = exponentAt === -1 ? text.length : exponentAt;
  const exponent = exponentAt === -1 ? 0 : Number(text.slice(exponentAt + 1));
  return {
    digits: BigInt(text.slice(0, end).replace(".", "")),
    exponent: point === -1 ? exponent : exponent - (end - point - 1),
  };
}

/** Returns the digits that express the same number with a lower exponent: 1.5 at the exponent -3 is 1500. */
function digitsAt({ digits, exponent }: Decimal, lowerExponent: number): bigint {
  return exponent === lowerExponent ? digits : digits * 10n ** BigInt(exponent - lowerExponent);
}

function isSafe(digits: bigint): boolean {
  return digits <= SAFE && digits >= -SAFE;
}

export function quotientOf(left: Decimal, right: Decimal): number {
  const exponent = Math.min(left.exponent, right.exponent);
  const [one, other] = [digitsAt(left, exponent), checkedDivisor(digitsAt(right, exponent))];
  // Adding 0 turns -0 into 0.
  if (isSafe(one) && isSafe(other)) return Number(one) / Number(other) + 0;
  // The operands do not fit into doubles exactly, so divide them as integers, with extra digits for the fraction.
  const paddedExponent = left.exponent - QUOTIENT_DIGITS;
  const paddedDividend = digitsAt(left, paddedExponent);
  const quotient: Decimal = { digits: paddedDividend / right.digits, exponent: paddedExponent - right.exponent };
  return Number(nearestSqliteNumber(quotient));
}

/** Applies any operator other than division, with an exact result. */
export function applyToDecimals(operator: string, left: Decimal, right: Decimal): Decimal {
  if (operator === "*") return { digits: left.digits * right.digits, exponent: left.exponent + right.exponent };
  const exponent = Math.min(left.exponent, right.exponent);
  return { digits: applyToIntegers(operator, digitsAt(left, exponent), digitsAt(right, exponent)), exponent };
}

/** Throws if the decimal overflows a double, or underflows to zero. */
export function nearestSqliteNumber({ digits, exponent }: Decimal): number | bigint {
  const isInt64 = exponent === 0 && BigInt.asIntN(64, digits) === digits;
  if (isInt64) return digits;
  // 125 × 10^-2 is computed as 125 / 100 if doubles hold both numbers exactly. Otherwise its text is parsed.
  const power = POWERS[-exponent];
  if (power !== undefined && isSafe(digits)) return Number(digits) / power;
  return checkedNumeric(Number(`${digits}e${exponent}`), digits === 0n);
}

/**
 * Rounds off the noise of binary fractions, as in an average. Values with up to 16 digits are kept, because a Unix time
 * with microseconds needs that many.
 */
export function withoutNoise(value: number | bigint): number | bigint {
  if (typeof value === "bigint") return value;
  const fitsIn16Digits = Number(value.toPrecision(16)) === value;
  return fitsIn16Digits ? value : Number(value.toPrecision(15)); // 0.30000000000000004 becomes 0.3.
}

/**
 * `scale` is the number of decimal places that the result should have, or undefined if the compiler could not infer it.
 */
export function decimalResult(operator: string, left: Value, right: Value, scale: number | undefined): number | bigint {
  if (operator === "/") return roundedQuotient(quotientOf(decimalOf(left), decimalOf(right)));
  const exact = applyToDecimals(operator, decimalOf(left), decimalOf(right));
  const result = nearestSqliteNumber(exact);
  if (scale === undefined) return withoutNoise(result);
  // A column may hold more digits than its type allows.
  const decimalPlaces = -exact.exponent;
  return decimalPlaces > scale ? roundDecimal(Number(result), scale) : result;
}

/**
 * Rounds a quotient to the 15 digits that a double holds reliably, unless the last of them would be 0. That exception
 * keeps 1.9999999999999998 from becoming 2.00000000000000, which would change its `floor` from 1 to 2.
 */
function roundedQuotient(quotient: number): number {
  const rounded = quotient.toExponential(14);
  const endsInZero = rounded.includes("0e");
  return endsInZero ? quotient : Number(rounded);
}

/**
 * Converts decimal text to numbers without silently rounding it. If a number cannot be represented exactly, such as an
 * id of 25 digits, the conversions return undefined, so that the caller can reject the value or keep it as text.
 */

/** The number `digits` × 10^`exponent`. `digits` has no leading or trailing zeros, so it is empty for the number 0. */
interface Decimal {
  readonly sign: "" | "-";
  readonly digits: string;
  readonly exponent: number;
}

/**
 * Captures the sign, whole part, fraction and power of ten in a number like `-12.50e3`. It needs at least one digit.
 */
const DECIMAL = /^([+-]?)(?=\.?\d)(\d*)(?:\.(\d*))?(?:e([+-]?\d+))?$/i;
/** The maximum number of digits that `toPrecision` accepts. */
const DIGITS_MAX = 100;
const INT64_DIGITS_MAX = 19;

/** Whether SQLite would read the text as a number. */
export function isDecimal(text: string): boolean {
  return DECIMAL.test(text);
}

/** Parses a signed 64-bit integer, or returns undefined. `4.0` and `1e3` count as integers. */
export function exactInteger(text: string): bigint | undefined {
  const decimal = parseDecimal(text);
  if (decimal === undefined) return undefined;
  const hasFraction = decimal.exponent < 0;
  const digitCount = decimal.digits.length + decimal.exponent;
  if (hasFraction || digitCount > INT64_DIGITS_MAX) return undefined;
  const integer = BigInt(`${decimal.sign}0${decimal.digits}`) * 10n ** BigInt(decimal.exponent);
  return BigInt.asIntN(64, integer) === integer ? integer : undefined;
}

/**
 * Parses a floating-point number, or returns undefined if printing it would not reproduce every digit of the text. Both
 * `0.1` and `0.10000000000000001`, which is how C prints the same number, are accepted.
 */
export function exactReal(text: string): number | undefined {
  const real = Number(text);
  const digits = significantDigits(text);
  if (digits === undefined || digits.length > DIGITS_MAX) return undefined;
  if (!Number.isFinite(real)) return undefined;
  const isShortestForm = significantDigits(String(real)) === digits;
  if (isShortestForm) return real;
  // If the value lies exactly halfway between two last digits, some programs round down where JavaScript rounds up.
  const isTieRoundedDown = significantDigits(real.toPrecision(DIGITS_MAX)) === `${digits}5`;
  if (isTieRoundedDown) return real;
  const isCorrectlyRounded = significantDigits(real.toPrecision(digits.length)) === digits;
  return isCorrectlyRounded ? real : undefined;
}

/**
 * Parses a number only if it prints as exactly the same text. Returns undefined for `007`, `1.10`, `+1` and `5e12`,
 * which may be meant as names.
 */
export function plainNumber(text: string): bigint | number | undefined {
  const number = text.includes(".") ? exactReal(text) : exactInteger(text);
  return String(number) === text ? number : undefined;
}

function significantDigits(text: string): string | undefined {
  return parseDecimal(text)?.digits;
}

/** For example, `012.50e3` is 12,500, so it has the digits `125` and the exponent 2. */
function parseDecimal(text: string): Decimal | undefined {
  const [, sign, whole, fraction = "", power = "0"] = DECIMAL.exec(text) ?? [];
  if (whole === undefined) return undefined;
  const allDigits = (whole + fraction).replace(/^0+/, "");
  let end = allDigits.length;
  while (allDigits[end - 1] === "0") end--;
  const isZero = end === 0;
  const trailingZeros = allDigits.length - end;
  const exponent = isZero ? 0 : Number(power) - fraction.length + trailingZeros;
  return { sign: sign === "-" ? "-" : "", digits: allDigits.slice(0, end), exponent };
}

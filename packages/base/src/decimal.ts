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

const DECIMAL = /^([+-]?)(?=\.?\d)(\d*)(?:\.(\d*))?(?:e([+-]?\d+))?$/i;
/** The maximum number of digits that `toPrecision` accepts. */
const DIGITS_MAX = 100;

/** Whether SQLite would read the text as a number. */
export function isDecimal(text: string): boolean {
  return DECIMAL.test(text);
}

/** Parses a signed 64-bit integer, or returns undefined. `4.0` and `1e3` count as integers. */
export function exactInteger(text: string): bigint | undefined {
  const decimal = decimalOf(text);
  // A negative exponent means a fraction, and a 64-bit integer has at most 19 digits.
  if (decimal === undefined || decimal.exponent < 0 || decimal.digits.length + decimal.exponent > 19) return undefined;
  const integer = BigInt(`${decimal.sign}0${decimal.digits}`) * 10n ** BigInt(decimal.exponent);
  return BigInt.asIntN(64, integer) === integer ? integer : undefined;
}

/**
 * Parses a floating-point number, or returns undefined if printing it would not reproduce every digit of the text. Both
 * `0.1` and `0.10000000000000001`, which is how C prints the same number, are accepted.
 */
export function exactReal(text: string): number | undefined {
  const real = Number(text);
  const digits = decimalOf(text)?.digits;
  if (digits === undefined || digits.length > DIGITS_MAX || !Number.isFinite(real)) return undefined;
  if (decimalOf(String(real))?.digits === digits) return real;
  // If the value lies exactly halfway between two last digits, some programs round down where JavaScript rounds up.
  const isTie = decimalOf(real.toPrecision(DIGITS_MAX))?.digits === `${digits}5`;
  return isTie || decimalOf(real.toPrecision(digits.length))?.digits === digits ? real : undefined;
}

/**
 * Parses a number only if it prints as exactly the same text. Returns undefined for `007`, `1.10`, `+1` and `5e12`,
 * which may be meant as names.
 */
export function plainNumber(text: string): bigint | number | undefined {
  const number = text.includes(".") ? exactReal(text) : exactInteger(text);
  return String(number) === text ? number : undefined;
}

function decimalOf(text: string): Decimal | undefined {
  const [, sign, whole, fraction = "", power = "0"] = DECIMAL.exec(text) ?? [];
  if (whole === undefined) return undefined;
  const allDigits = (whole + fraction).replace(/^0+/, "");
  let end = allDigits.length;
  while (allDigits[end - 1] === "0") end--;
  // Each fractional digit lowers the exponent by one, and each trailing zero that is dropped raises it by one.
  const exponent = end === 0 ? 0 : Number(power) - fraction.length + allDigits.length - end;
  return { sign: sign === "-" ? "-" : "", digits: allDigits.slice(0, end), exponent };
}

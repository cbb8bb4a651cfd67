/** Reads decimal numbers without rounding them. */

/** The value is `digits` × 10^`exponent`. The digits have no zero at either end, so zero has none at all. */
interface Decimal {
  readonly sign: "" | "-";
  readonly digits: string;
  readonly exponent: number;
}

const DECIMAL = /^([+-]?)(?=\.?\d)(\d*)(?:\.(\d*))?(?:e([+-]?\d+))?$/i;
/** The most that `toPrecision` prints. */
const DIGITS_MAX = 100;

/** Whether SQLite would read the text as a number. */
export function isDecimal(text: string): boolean {
  return DECIMAL.test(text);
}

/** Undefined unless the text is a whole number of 64 bits. `4.0` and `1e3` are whole. */
export function exactInteger(text: string): bigint | undefined {
  const decimal = decimalOf(text);
  if (decimal === undefined || decimal.exponent < 0 || decimal.digits.length + decimal.exponent > 19) return undefined;
  const integer = BigInt(`${decimal.sign}0${decimal.digits}`) * 10n ** BigInt(decimal.exponent);
  return BigInt.asIntN(64, integer) === integer ? integer : undefined;
}

/**
 * Undefined unless a floating-point number gives every written digit back. That holds for 0.1, and for 0.10000000000000001, which
 * is how C prints it.
 */
export function exactReal(text: string): number | undefined {
  const [real, digits] = [Number(text), decimalOf(text)?.digits];
  if (digits === undefined || digits.length > DIGITS_MAX || !Number.isFinite(real)) return undefined;
  if (decimalOf(String(real))?.digits === digits) return real;
  // A number exactly between two last digits is printed with the lower one by some programs.
  const isTie = decimalOf(real.toPrecision(DIGITS_MAX))?.digits === `${digits}5`;
  return isTie || decimalOf(real.toPrecision(digits.length))?.digits === digits ? real : undefined;
}

/** The number that is printed as exactly this text; undefined for `007`, `1.10`, `+1` and `5e12`, which may be names. */
export function plainNumber(text: string): bigint | number | undefined {
  const number = text.includes(".") ? exactReal(text) : exactInteger(text);
  return String(number) === text ? number : undefined;
}

function decimalOf(text: string): Decimal | undefined {
  const [, sign, whole, fraction = "", power = "0"] = DECIMAL.exec(text) ?? [];
  if (whole === undefined) return undefined;
  const all = (whole + fraction).replace(/^0+/, "");
  let end = all.length;
  while (all[end - 1] === "0") end--;
  const exponent = end === 0 ? 0 : Number(power) - fraction.length + all.length - end;
  return { sign: sign === "-" ? "-" : "", digits: all.slice(0, end), exponent };
}

/**
 * Parses the numbers in a CSV file, which spreadsheets write differently in different countries: 1,234.5 or 1.234,5.
 * The user can choose the style with `--decimal`. Otherwise, it is inferred from the number, its column and the file's
 * delimiter, and a number that remains ambiguous is rejected.
 */
import { AppError, quoted } from "@patina/base";
import type { TypedColumn } from "@patina/database";
import type { ReadFlags } from "./source.ts";

export interface NumberStyle extends Pick<ReadFlags, "decimal"> {
  /** The file's field separator. A semicolon suggests that the comma is the decimal sign. */
  readonly delimiter: string;
}

/**
 * The pattern for each decimal sign. It captures the whole part with any thousands separators, the fraction, and the
 * exponent.
 */
const NUMBER_PATTERNS = {
  // 1234.5, 1,234.5, 1'234.5, 1 234.5, 1.2e3, and the Indian grouping 12,34,567.5
  point: /^([+-]?(?:\d*|[1-9]\d{0,2}(?:[,'’\s]\d{2,3})*[,'’\s]\d{3}))(?:\.(\d*))?(e[+-]?\d+)?$/i,
  // 1234,5 or 1.234,5 or 1'234,5 or 1 234,5 or 1,2e3
  comma: /^([+-]?(?:\d*|[1-9]\d{0,2}(?:[.'’\s]\d{3})+))(?:,(\d*))?(e[+-]?\d+)?$/i,
};
/** Matches a number such as 1,234, which is above a thousand in some countries, and just above one in others. */
const AMBIGUOUS = /^[+-]?[1-9]\d{0,2}[.,]\d{3}$/;
const DECIMAL_HINT = "Say how the file writes numbers: --decimal point for 1,234.5, or --decimal comma for 1.234,5.";

/**
 * Rewrites a number with a decimal point and without thousands separators. Text that is not a number is passed through
 * for the caller to validate. Throws `bad-request` if the number is ambiguous or may have lost digits.
 */
export function csvNumber({ name, kind }: TypedColumn, field: string, { decimal, delimiter }: NumberStyle): string {
  const refuse = (why: string, hint: string): AppError =>
    new AppError("bad-request", `${name} is ${quoted(field)}, ${why}`, { hint, details: { field: name } });
  // U+2212 is the typographic minus sign.
  const text = field.trim().replace(/^\u2212/, "-");
  if (/^-?\d+$/.test(text)) return text;
  const byPoint = readAs("point", text);
  const byComma = readAs("comma", text);
  if (byPoint === undefined && byComma === undefined) return text;
  // 1.234 normally has a decimal point. But in a file with semicolons, or in an integer column, it may mean 1234.
  const isAmbiguous = decimal === undefined && AMBIGUOUS.test(text) && (delimiter === ";" || kind === "integer");
  if (isAmbiguous) {
    throw refuse("which may have decimals or thousands", DECIMAL_HINT);
  }
  const decimalSign = decimal ?? guessDecimalSign(byPoint === text, delimiter);
  const number = decimalSign && { point: byPoint, comma: byComma }[decimalSign];
  if (number === undefined)
    throw refuse(`not a number${decimal === undefined ? "" : ` with a decimal ${decimal}`}`, DECIMAL_HINT);
  if (kind === "integer" && isShortened(number)) {
    throw refuse(
      "whose last digits may have been cut off",
      "Export the column with all its digits, not in scientific format.",
    );
  }
  return number;
}

/** Without `--decimal`, a plain number such as 1.5 is accepted, 1,5 needs a file with semicolons, and 1,234.5 fails. */
function guessDecimalSign(isPlainNumber: boolean, delimiter: string): "point" | "comma" | undefined {
  if (isPlainNumber) return "point";
  return delimiter === ";" ? "comma" : undefined;
}

/** Reads the text with this decimal sign, and returns it in plain form. Returns undefined if it does not match. */
function readAs(decimal: keyof typeof NUMBER_PATTERNS, text: string): string | undefined {
  const [, whole, fraction, exponent = ""] = NUMBER_PATTERNS[decimal].exec(text) ?? [];
  return whole?.replace(/[^\d+-]/g, "").concat(fraction === undefined ? "" : `.${fraction}`, exponent);
}

/** Detects lost digits, as when a spreadsheet exports 123456789012 as 1.23457E+11. */
function isShortened(number: string): boolean {
  const [, fraction = "", exponent = "0"] = /\.(\d+)e\+?(\d+)$/i.exec(number) ?? [];
  return Number(exponent) > fraction.length;
}

/** Numbers as spreadsheets write them in different countries. One that has two readings is refused until a flag decides. */
import { AppError, quoted } from "@patina/base";
import type { TypedColumn } from "@patina/database";
import type { ReadFlags } from "./source.js";

export interface NumberStyle extends Pick<ReadFlags, "decimal"> {
  /** Spreadsheets separate fields by semicolons where the comma is the decimal sign. */
  readonly delimiter: string;
}

const WRITTEN = {
  point: /^([+-]?(?:\d*|[1-9]\d{0,2}(?:[,'’\s]\d{2,3})*[,'’\s]\d{3}))(?:\.(\d*))?(e[+-]?\d+)?$/i,
  comma: /^([+-]?(?:\d*|[1-9]\d{0,2}(?:[.'’\s]\d{3})+))(?:,(\d*))?(e[+-]?\d+)?$/i,
};
/** A thousand and more in one country, and less than that in the next. */
const AMBIGUOUS = /^[+-]?[1-9]\d{0,2}[.,]\d{3}$/;
const SAY_WHICH = "Say how the file writes numbers: --decimal point for 1,234.5, or --decimal comma for 1.234,5.";

/** The field with a decimal point and without separators of thousands. Other text is left for the column's rule. Throws `bad-request`. */
export function csvNumber({ name, kind }: TypedColumn, field: string, { decimal, delimiter }: NumberStyle): string {
  const refuse = (why: string, hint: string): AppError =>
    new AppError("bad-request", `${name} is ${quoted(field)}, ${why}`, { hint, details: { field: name } });
  const text = field.trim().replace(/^\u2212/, "-");
  if (/^-?\d+$/.test(text)) return text;
  const [byPoint, byComma] = [readAs("point", text), readAs("comma", text)];
  if (byPoint === undefined && byComma === undefined) return text;
  if (decimal === undefined && AMBIGUOUS.test(text) && (delimiter === ";" || kind === "integer")) {
    throw refuse("which may have decimals or thousands", SAY_WHICH);
  }
  const evident = byPoint === text ? text : delimiter === ";" ? byComma : undefined;
  const number = decimal === undefined ? evident : { point: byPoint, comma: byComma }[decimal];
  if (number === undefined)
    throw refuse(`not a number${decimal === undefined ? "" : ` with a decimal ${decimal}`}`, SAY_WHICH);
  if (kind === "integer" && isShortened(number)) {
    throw refuse(
      "whose last digits may have been cut off",
      "Export the column with all its digits, not in scientific format.",
    );
  }
  return number;
}

function readAs(decimal: keyof typeof WRITTEN, text: string): string | undefined {
  const [, whole, fraction, exponent = ""] = WRITTEN[decimal].exec(text) ?? [];
  return whole?.replace(/[^\d+-]/g, "").concat(fraction === undefined ? "" : `.${fraction}`, exponent);
}

/** Spreadsheets write 123456789012 as 1.23457E+11. */
function isShortened(number: string): boolean {
  const [, fraction = "", exponent = "0"] = /\.(\d+)e\+?(\d+)$/i.exec(number) ?? [];
  return Number(exponent) > fraction.length;
}

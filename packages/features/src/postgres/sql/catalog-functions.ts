/**
 * Implements the PostgreSQL functions that clients such as psql use to describe the server and its tables.
 *
 * `functions.ts` registers each entry with SQLite as `patina_NAME`, and compiled PostgreSQL queries call it.
 * Every argument arrives as text, even a number. If any is NULL, the result is NULL without a call.
 */
import type { SqlValue } from "@patina/base";
import { quoteName } from "@patina/database/threads";
import { COLUMN_TYPES } from "../column-types.ts";
import { sqlStateError } from "../refusals.ts";
import { SETTINGS } from "../settings.ts";
import { tokensOf } from "../syntax/tokens.ts";
import { roundDecimal } from "../values/numbers.ts";
import { arrayOf } from "../values/text-forms.ts";

export const CATALOG_FUNCTIONS: Readonly<Record<string, (...args: string[]) => SqlValue | boolean>> = {
  version: () => `PostgreSQL ${setting("server_version")} (Patina, on SQLite)`,
  setting,
  format_type: (oid) => COLUMN_TYPES.find((type) => type.oid === Number(oid))?.sqlName ?? null,
  size_pretty: sizeText,
  quote_ident: (name) => (/^[a-z_][a-z\d_]*$/.test(name) ? name : quoteName(name)),
  parse_ident: parseQualifiedName,
};

function setting(name: string): string {
  const value = SETTINGS.get(name.toLowerCase());
  if (value === undefined) throw new Error(`unrecognized configuration parameter "${name}"`);
  return value;
}

/** Implements `parse_ident`, which splits a name such as `public."Machines"` into an array of its parts. */
function parseQualifiedName(text: string): string {
  const tokens = [...tokensOf(text)];
  // Names and dots must alternate, with a name at both ends.
  const fits = tokens.every(({ kind, value }, i) =>
    i % 2 === 0 ? (kind === "word" || kind === "quoted") && value !== "" : kind === "symbol" && value === ".",
  );
  if (fits && tokens.length % 2 === 1) return arrayOf(tokens.filter((_, i) => i % 2 === 0).map(({ value }) => value));
  throw sqlStateError("22023", `string is not a valid identifier: "${text}"`, "Put the name in double quotes.");
}

/** Uses the smallest unit in which the size is below 10,240: 10,000 stays in bytes, and 20,480 is `20 kB`. */
function sizeText(bytes: string): string {
  for (const [step, unit] of ["bytes", "kB", "MB", "GB", "TB"].entries()) {
    const size = roundDecimal(Number(bytes) / 1024 ** step, 0);
    if (Math.abs(size) < 10_240) return `${size} ${unit}`;
  }
  return `${roundDecimal(Number(bytes) / 1024 ** 5, 0)} PB`;
}

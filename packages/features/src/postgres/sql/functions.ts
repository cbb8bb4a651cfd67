/** The functions of PostgreSQL that clients call to find tables and columns. An array is JSON text. */
import type { SqlValue } from "@patina/base";
import { nameOf, quoteName, tokenize } from "@patina/store/threads";
import type { Database } from "@patina/sqlite";
import { COLUMN_TYPES, declaredType, TEXT } from "../column-types.js";
import { SETTINGS } from "../settings.js";

/** The only database and the only role. A client may log in under any names. */
const NAME = "patina";

/** Each takes its arguments as text, and is null if the first one is. */
const FUNCTIONS: Readonly<Record<string, (...values: string[]) => SqlValue | boolean>> = {
  version: () => `PostgreSQL ${setting("server_version")} (Patina, with SQLite's SQL)`,
  current_setting: setting,
  current_database: () => NAME,
  current_schema: () => "public",
  current_user: () => NAME,
  pg_get_userbyid: () => NAME,
  pg_table_is_visible: () => true,
  pg_encoding_to_char: () => setting("server_encoding"),
  pg_get_expr: (expression) => expression,
  pg_table_size: () => null,
  pg_size_pretty: (bytes) => `${bytes} bytes`,
  obj_description: () => null,
  col_description: () => null,
  format_type: (oid) => COLUMN_TYPES.find((type) => type.oid === Number(oid))?.sqlName ?? null,
  quote_ident: (name) => (/^[a-z_][a-z\d_]*$/.test(name) ? name : quoteName(name)),
  parse_ident: (text) => JSON.stringify(tokenize(text).flatMap((token) => nameOf(token) ?? [])),
  string_to_array: (text, separator) => JSON.stringify(text.split(separator)),
  array_to_string: (array, separator) => itemsOf(array).join(separator),
  array_lower: (array) => (itemsOf(array).length === 0 ? null : 1n),
  array_upper: lengthOf,
  array_length: lengthOf,
  patina_array: (array) => JSON.stringify(itemsOf(array)),
  patina_type: (declared) => BigInt((declaredType(declared) ?? TEXT).oid),
  patina_boolean: booleanOf,
};

export function addFunctions(db: Database): void {
  for (const [name, compute] of Object.entries(FUNCTIONS)) {
    db.function(name, { deterministic: true, varargs: true, safeIntegers: true }, (...values: unknown[]) => {
      const result = values[0] === null ? null : compute(...values.map(String));
      return typeof result === "boolean" ? BigInt(result) : result;
    });
  }
  db.table("generate_series", {
    columns: ["value"],
    parameters: ["start", "stop", "step"],
    safeIntegers: true,
    *rows(start: unknown, stop: unknown, step: unknown = 1n) {
      if (start === null || stop === null) return;
      if (typeof start !== "bigint" || typeof stop !== "bigint" || typeof step !== "bigint" || step === 0n) {
        throw new Error("generate_series takes integers, and a step that is not 0");
      }
      for (let value = start; step > 0n ? value <= stop : value >= stop; value += step) yield [value];
    },
  });
  // SQLite calls these for its operators REGEXP and MATCH, which stand for ~ and ~*.
  for (const [name, flags] of Object.entries({ regexp: "s", match: "si" })) {
    db.function(name, { deterministic: true }, (pattern: string | null, text: string | null) => {
      return pattern === null || text === null ? null : BigInt(new RegExp(pattern, flags).test(text));
    });
  }
}

function setting(name: string): string {
  const value = SETTINGS.get(name.toLowerCase());
  if (value === undefined) throw new Error(`unrecognized configuration parameter "${name}"`);
  return value;
}

function booleanOf(text: string): boolean {
  if (/^(f|false|n|no|off|0)$/i.test(text)) return false;
  if (/^(t|true|y|yes|on|-?\d+)$/i.test(text)) return true;
  throw new Error(`invalid input syntax for type boolean: "${text}"`);
}

function lengthOf(array: string): SqlValue {
  return BigInt(itemsOf(array).length) || null;
}

/** Also reads `{a,"b c"}`, as drivers send arrays. */
function itemsOf(array: string): (string | null)[] {
  if (!array.startsWith("{")) return JSON.parse(array) as string[];
  return [...array.slice(1, -1).matchAll(/\s*"((?:[^"\\]|\\.)*)"\s*|[^,]+/gs)].map(([bare, quoted]) => {
    if (quoted !== undefined) return quoted.replace(/\\(.)/gs, "$1");
    return bare.trim().toUpperCase() === "NULL" ? null : bare.trim();
  });
}

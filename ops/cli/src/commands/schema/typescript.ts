/**
 * Prints a region's tables as a TypeScript type, for `patina schema show --types`. Users pass that type to the client
 * library's `connect<Schema>()` to get typed rows.
 */
import type { PatinaClient } from "@patina/api/client";
import { API } from "@patina/contract";
import { type Column, parseSchema } from "@patina/database";
import { printText } from "../../output.ts";

/** The TypeScript type for each SQLite column affinity. */
const TYPES: Readonly<Record<string, string>> = {
  text: "string",
  integer: "number",
  real: "number",
  numeric: "number | string",
};

/**
 * Overrides for declared types that are more specific than their affinity. A BOOLEAN column accepts `true`, but returns
 * 1.
 */
const DECLARED: Readonly<Record<string, string>> = {
  BLOB: "number[]",
  BOOL: "number | boolean",
  BOOLEAN: "number | boolean",
};

export async function printTypes(client: PatinaClient): Promise<void> {
  const { tables } = parseSchema((await client.call(API.getSchema)).sql);
  const texts = tables.map(
    ({ name, columns }) => `  ${JSON.stringify(name)}: {\n${columns.map(fieldOf).join("")}  };\n`,
  );
  printText(`// Whole numbers beyond 2^53 arrive as text.\nexport type Schema = {\n${texts.join("")}};\n`);
}

function fieldOf(column: Column): string {
  return `    ${JSON.stringify(column.name)}: ${fieldType(column)}${column.isNullable ? " | null" : ""};\n`;
}

/** Matches `CHECK (state IN ('a', 'b'))`, and captures `state` and `'a', 'b'`. */
const CHECK_IN_LIST = /CHECK\s*\(\s*(\w+)\s+IN\s*\(((?:\s*'[\w -]*'\s*,?)+)\)\s*\)/i;

/** A column that is restricted to a list of strings becomes a union, such as `'a' | 'b'`. */
function fieldType({ name, type, affinity, definition }: Column): string {
  const [, checkedColumn, choices = ""] = CHECK_IN_LIST.exec(definition) ?? [];
  if (checkedColumn !== name) return DECLARED[type] ?? TYPES[affinity.toLowerCase()] ?? "unknown";
  const literals = choices.trim().split(/\s*,\s*/);
  return literals.join(" | ");
}

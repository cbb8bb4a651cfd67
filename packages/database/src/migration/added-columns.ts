/** Finds the columns that a new schema version adds to existing tables. */
import { AppError } from "@patina/base";
import { splitName } from "../rows/dropped-names.ts";
import { namesIn } from "../tables/next-schema-version.ts";
import { parseSchema, type Schema } from "../tables/schema.ts";

/** Returns names of the form `table.column`. Returns none if this release cannot read the new schema. */
export function addedColumns(current: Schema, newSchemaSql: string): string[] {
  const currentNames = namesIn(current); // Has both tables and columns, such as `machines` and `machines.app`.
  const newSchema = parseIfReadable(newSchemaSql);
  if (newSchema === undefined) return [];
  return [...namesIn(newSchema)].filter((name) => {
    const [table, column] = splitName(name);
    return column !== undefined && currentNames.has(table) && !currentNames.has(name);
  });
}

function parseIfReadable(sql: string): Schema | undefined {
  try {
    return parseSchema(sql);
  } catch (thrown) {
    if (thrown instanceof AppError) return undefined;
    throw thrown;
  }
}

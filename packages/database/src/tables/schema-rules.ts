/**
 * Decides whether a new schema may be applied, given the plan of what it changes. Additions are always allowed.
 * Each removal must be confirmed with `--ignore`, so that an editing mistake cannot hide a column in the whole cluster.
 * Changed definitions are rejected, because peers that have not adopted the change would still write the old form.
 */
import { AppError } from "@patina/base";
import { NAME_BYTES_MAX } from "../sqlite/limits.ts";
import { isAnnotation, type SchemaPlan } from "./schema-plan.ts";
import type { Schema } from "./schema.ts";

/**
 * Throws `schema-destructive` if the plan changes a definition, or removes a name that is not in `ignored`. Ignored
 * tables and columns are hidden everywhere and keep their data until they are dropped.
 */
export function assertAdditive({ removes, conflicts }: SchemaPlan, ignored: readonly string[] = []): void {
  if (conflicts.length > 0) {
    throw new AppError("schema-destructive", `the schema changes the definition of ${conflicts.join(", ")}`, {
      hint: "Add a new column or table instead; old peers still write the one that is there.",
    });
  }
  const unconfirmedRemovals = removes.filter((name) => !ignored.includes(name));
  const comments = unconfirmedRemovals.filter(isAnnotation);
  if (comments.length > 0) {
    throw new AppError("schema-destructive", `the schema no longer has the comments ${comments.join(", ")}`, {
      hint: `Comments before CREATE TABLE say whose rows these are: put \`-- @app COLUMN\`, \`-- @owner COLUMN\` or \`-- @machines\` back, or name what is gone with --ignore ${comments.join(",")}.`,
    });
  }
  if (unconfirmedRemovals.length > 0) {
    throw new AppError(
      "schema-destructive",
      `the schema no longer has ${unconfirmedRemovals.join(", ")}, which may hold data`,
      {
        hint: `Put it back, or hide it with --ignore ${unconfirmedRemovals.join(",")} and drop it once every agent has that schema.`,
      },
    );
  }
  const [needlesslyIgnored] = ignored.filter((name) => !removes.includes(name));
  if (needlesslyIgnored !== undefined) {
    throw new AppError("bad-request", `${needlesslyIgnored} is not removed by this schema`, {
      hint: "Name only tables and columns (as table.column) that are in the current schema, but not in the new one.",
    });
  }
}

/**
 * Throws `schema-invalid` for a schema that compiles but would not work as written. Only new schemas are checked: a
 * cluster that already has such a schema keeps it.
 */
export function assertUsable({ tables, indexes, views }: Schema): void {
  for (const { name } of [...indexes, ...views]) refuseLongName(name);
  for (const { name, columns, appColumn, isOfMachines } of tables) {
    refuseLongName(name);
    if (isOfMachines && appColumn === undefined) {
      throw new AppError("schema-invalid", `table ${name} has @machines without @app`, {
        hint: "Name the column with each machine's app above the table: -- @app COLUMN.",
      });
    }
    for (const column of columns) refuseLongName(column.name);
    // SQLite gives such a column of a view another name, so queries would read the constant instead.
    const constant = columns.find((column) => /^(true|false)$/i.test(column.name));
    if (constant !== undefined) {
      const message = `${name}.${constant.name} has the name of a constant`;
      throw new AppError("schema-invalid", message, { hint: "Choose another name." });
    }
    if (columns.some((column) => column.name === appColumn && column.isGenerated)) {
      throw new AppError("schema-invalid", `table ${name}: @app names ${appColumn}, which is generated`, {
        hint: "Name a stored column: generated columns are not replicated.",
      });
    }
  }
}

function refuseLongName(name: string): void {
  const bytes = Buffer.byteLength(name);
  if (bytes <= NAME_BYTES_MAX) return;
  const message = `the name ${name.slice(0, 40)}… has ${bytes} bytes; at most ${NAME_BYTES_MAX} are allowed`;
  throw new AppError("schema-invalid", message, { hint: "Choose a shorter name." });
}

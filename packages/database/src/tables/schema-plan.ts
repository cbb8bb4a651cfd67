/**
 * Compares the current schema with a new one, and decides whether the change is allowed. Additions are always allowed.
 * Each removal must be confirmed with `--ignore`, so that an editing mistake cannot hide a column in the whole cluster.
 * Changed definitions are rejected, because peers that have not adopted the change would still write the old form.
 */
import { AppError } from "@patina/base";
import { NAME_BYTES_MAX } from "../sqlite/limits.js";
import { typeWarning } from "./column-kind.js";
import type { NamedStatement, Schema, TableSchema } from "./schema.js";

/** Whether a name in a plan refers to an annotation. For example, `machines.@app` is that table's `-- @app` comment. */
export const isAnnotation = (name: string): boolean => /\.@(app|owner|machines)$/.test(name);

export interface SchemaPlan {
  /** New tables, `table.column`s, indexes and views, and changed indexes and views. */
  readonly adds: readonly string[];
  /**
   * The removed tables, columns (`table.column`) and annotations (`table.@app`). Indexes and views are not listed,
   * because they hold no data, and can be removed without confirmation.
   */
  readonly removes: readonly string[];
  /** Tables whose rows belong to apps. Without any, a region publishes nothing. */
  readonly apps: readonly string[];
  /** Columns and keys whose definition changes. */
  readonly conflicts: readonly string[];
  /** New columns whose type SQLite reads differently than its name suggests, and tables that cease to hold machines. */
  readonly warnings: readonly string[];
}

export function byName<T extends { readonly name: string }>(items: readonly T[]): Map<string, T> {
  return new Map(items.map((item) => [item.name, item]));
}

export function planSchema(current: Schema, wanted: Schema): SchemaPlan {
  const adds: string[] = [];
  const removes: string[] = [];
  const conflicts: string[] = [];
  const before = byName(current.tables);
  const after = byName(wanted.tables);
  for (const table of wanted.tables) {
    const currentTable = before.get(table.name);
    if (currentTable === undefined) adds.push(`table ${table.name}`);
    else planTable(currentTable, table, { adds, removes, conflicts });
  }
  for (const { name } of current.tables) if (!after.has(name)) removes.push(name);
  adds.push(...newOrChangedNames(current.indexes, wanted.indexes).map((name) => `index ${name}`));
  adds.push(...newOrChangedNames(current.views, wanted.views).map((name) => `view ${name}`));
  const apps = wanted.tables.flatMap(({ name, appColumn }) => (appColumn === undefined ? [] : [name]));
  const warnings = wanted.tables.flatMap(({ name, columns }) => {
    const currentColumns = byName(before.get(name)?.columns ?? []);
    return columns.flatMap((column) => (currentColumns.has(column.name) ? [] : (typeWarning(name, column) ?? [])));
  });
  const machines = machineTablesOf(wanted);
  for (const name of machineTablesOf(current))
    if (apps.includes(name) && !machines.includes(name))
      warnings.push(
        `the rows of ${name} are no longer machines, since only tables with \`-- @machines\` hold machines`,
      );
  return { adds, removes, conflicts, apps, warnings };
}

/** Returns the app tables that hold machines: those marked `-- @machines`, or all of them if none is marked. */
export function machineTablesOf({ tables }: Schema): string[] {
  const appTables = tables.filter(({ appColumn }) => appColumn !== undefined);
  const marked = appTables.filter(({ isOfMachines }) => isOfMachines);
  return (marked.length > 0 ? marked : appTables).map(({ name }) => name);
}

/**
 * Throws `schema-destructive` if the plan changes a definition, or removes a name that is not in `ignored`. Ignored
 * tables and columns are hidden everywhere and keep their data until they are dropped.
 */
export function assertAdditive({ removes, conflicts }: SchemaPlan, ignored: readonly string[] = []): void {
  const [conflict] = conflicts;
  if (conflict !== undefined) {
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

/** Compares two definitions of one table, and appends the differences to the given lists. */
function planTable(
  current: TableSchema,
  wanted: TableSchema,
  { adds, removes, conflicts }: Record<"adds" | "removes" | "conflicts", string[]>,
): void {
  const { name } = wanted;
  if (current.key.join() !== wanted.key.join() || current.options !== wanted.options)
    conflicts.push(`the key of ${name}`);
  if (current.checks !== wanted.checks) conflicts.push(`the checks of ${name}`);
  for (const column of wanted.columns) {
    const before = current.columns.find((it) => it.name === column.name);
    if (before === undefined) adds.push(`column ${name}.${column.name}`);
    else if (before.signature !== column.signature) conflicts.push(`${name}.${column.name}`);
  }
  for (const column of current.columns) {
    if (!wanted.columns.some((it) => it.name === column.name)) removes.push(`${name}.${column.name}`);
  }
  // An absent annotation is undefined. One that names a different column counts as both removed and added.
  for (const [annotation, before, after] of [
    ["@app", current.appColumn, wanted.appColumn],
    ["@owner", current.ownerColumn, wanted.ownerColumn],
    ["@machines", current.isOfMachines || undefined, wanted.isOfMachines || undefined],
  ] as const) {
    if (before === after) continue;
    if (before !== undefined) removes.push(`${name}.${annotation}`);
    if (after !== undefined) adds.push(`annotation ${annotation} of ${name}`);
  }
}

function newOrChangedNames(current: readonly NamedStatement[], wanted: readonly NamedStatement[]): string[] {
  const currentSqlByName = new Map(current.map(({ name, sql }) => [name, sql]));
  return wanted.filter(({ name, sql }) => currentSqlByName.get(name) !== sql).map(({ name }) => name);
}

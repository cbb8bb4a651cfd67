/**
 * Compares the current schema with a new one, and lists what the new one adds, removes and redefines. This plan is
 * shown to the operator, and decides whether the change is allowed. Annotations are compared too. They are comments
 * above a table, such as `-- @app app_id`, which names the column with each row's app.
 */
import { typeWarning } from "./column-kind.ts";
import type { NamedStatement, Schema } from "./schema.ts";
import type { TableSchema } from "./table-schema.ts";

/** Whether a name in a plan refers to an annotation. For example, `machines.@app` is that table's `-- @app` comment. */
export const isAnnotation = (name: string): boolean => /\.@(app|owner|machines)$/.test(name);

export interface SchemaPlan {
  /** Everything new, such as "column machines.zone". A changed index, view or annotation also counts as new. */
  readonly adds: readonly string[];
  /** The removed tables, columns (`table.column`) and annotations (`table.@app`), which need confirmation. */
  readonly removes: readonly string[];
  /** The removed indexes and views, such as "view app_placement". They hold no data, and need no confirmation. */
  readonly discards: readonly string[];
  /** Tables whose rows belong to apps. Without any, a region publishes nothing. */
  readonly apps: readonly string[];
  /** The existing columns, primary keys and CHECK constraints that the new schema redefines. */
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
  const discards = [
    ...removedNames(current.indexes, wanted.indexes).map((name) => `index ${name}`),
    ...removedNames(current.views, wanted.views).map((name) => `view ${name}`),
  ];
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
  return { adds, removes, discards, conflicts, apps, warnings };
}

/** Returns the app tables that hold machines: those marked `-- @machines`, or all of them if none is marked. */
export function machineTablesOf({ tables }: Schema): string[] {
  const appTables = tables.filter(({ appColumn }) => appColumn !== undefined);
  const marked = appTables.filter(({ isOfMachines }) => isOfMachines);
  return (marked.length > 0 ? marked : appTables).map(({ name }) => name);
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

function removedNames(current: readonly NamedStatement[], wanted: readonly NamedStatement[]): string[] {
  const kept = byName(wanted);
  return current.filter(({ name }) => !kept.has(name)).map(({ name }) => name);
}

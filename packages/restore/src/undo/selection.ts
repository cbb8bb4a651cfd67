/**
 * Decides which tables `patina region undo` compares with a checkpoint, according to `--table` and `--where`. The
 * schema may have changed since the checkpoint was taken. A table can be undone only if it exists in both the past and
 * the present schema with the same primary key, and the condition is valid in at least one of them.
 */
import { AppError, messageOf } from "@patina/base";
import { Database } from "@patina/sqlite";
import { quoteName, type Schema, type TableSchema } from "@patina/database";

export interface Selection {
  /** The tables to undo. By default, all tables are selected. */
  readonly tables?: readonly string[] | undefined;
  /** An SQL condition. It selects the rows that match either in the checkpoint or now. */
  readonly where?: string | undefined;
}

export interface SelectedTable {
  readonly table: TableSchema;
  readonly pastTable: TableSchema;
  /** The condition for each schema. It is `0` (false) for a schema that lacks a column which the condition uses. */
  readonly where: { readonly past: string; readonly present: string };
}

export interface Selected {
  readonly tables: readonly SelectedTable[];
  /** What is left out, and why. */
  readonly notes: readonly string[];
}

const ADD_AGAIN = "Add it again with `patina schema apply FILE --region REGION`, and repeat the undo.";

type Schemas = Readonly<Record<"past" | "present", Schema>>;

const ALL_ROWS = "1";
const NO_ROWS = "0";

/** For each schema, SQLite's error by table name, for the tables on which the condition does not compile. */
type ConditionErrors = Readonly<Record<keyof Schemas, ReadonlyMap<string, string>>>;

/** Throws `table-unknown` or `bad-request` if an explicitly named table cannot be undone, or if no table can. */
export function selectTables(schemas: Schemas, { tables: named, where = ALL_ROWS }: Selection): Selected {
  const knownNames = allTableNames(schemas);
  // Table names ignore case, so convert the operator's names to the schema's spelling.
  const requestedNames = named?.map((name) => knownNames.find((it) => it.toLowerCase() === name.toLowerCase()) ?? name);
  const errors = { past: conditionErrors(schemas.past, where), present: conditionErrors(schemas.present, where) };

  const tables: SelectedTable[] = [];
  const refusals: AppError[] = [];
  for (const name of new Set(requestedNames ?? knownNames)) {
    const result = selectTable(name, schemas, where, errors);
    if (result instanceof AppError) refusals.push(result);
    else tables.push(result);
  }
  const maySkipTables = named === undefined && tables.length > 0;
  if (refusals[0] !== undefined && !maySkipTables) throw refusals[0];
  return { tables, notes: [...refusals.map(({ message }) => message), ...tables.flatMap(removedColumnNotes)] };
}

function allTableNames({ past, present }: Schemas): string[] {
  return [...new Set([...present.tables, ...past.tables].map(({ name }) => name))];
}

/** Returns an error, without throwing it, if the table cannot be undone. */
function selectTable(name: string, schemas: Schemas, where: string, errors: ConditionErrors): SelectedTable | AppError {
  const pastTable = schemas.past.tables.find((it) => it.name === name);
  const table = schemas.present.tables.find((it) => it.name === name);
  const refusal = (what: string, hint: string): AppError => new AppError("table-unknown", `${name} ${what}`, { hint });
  if (pastTable === undefined && table === undefined)
    return refusal("is not a table of the schema", `The tables are ${allTableNames(schemas).join(", ")}.`);
  if (pastTable === undefined) {
    const hint = "Name a later time, or delete its rows with `patina exec --region REGION SQL`.";
    return refusal("is newer than the checkpoint", hint);
  }
  if (table === undefined) return refusal("is no longer in the schema", ADD_AGAIN);
  if (pastTable.key.join() !== table.key.join()) {
    const hint = "Read its old rows with `patina checkpoint export URL FILE --region REGION`.";
    return refusal("had another primary key then", hint);
  }
  if (errors.past.has(name) && errors.present.has(name)) {
    const hint = `Write a condition on its columns, such as --where "app = 'web'".`;
    return new AppError("bad-request", `--where does not fit ${name}: ${errors.present.get(name) ?? ""}`, { hint });
  }
  // The line break keeps a trailing SQL comment in the condition from swallowing the closing parenthesis.
  const conditionFor = (side: keyof Schemas): string => (errors[side].has(name) ? NO_ROWS : `(${where}\n)`);
  return { table, pastTable, where: { past: conditionFor("past"), present: conditionFor("present") } };
}

function removedColumnNotes({ table, pastTable }: SelectedTable): string[] {
  const removed = pastTable.columns.filter((column) => !table.columns.some((it) => it.name === column.name));
  return removed.map((column) => `${table.name}.${column.name} is no longer in the schema. ${ADD_AGAIN}`);
}

/**
 * Returns the error for each table on which the condition does not compile. Compiling it both with and without
 * parentheses proves that it is a single expression, unlike `1) OR (1`.
 */
function conditionErrors(schema: Schema, where: string): Map<string, string> {
  const errors = new Map<string, string>();
  const empty = new Database(":memory:").exec(schema.sql);
  for (const { name } of schema.tables) {
    try {
      // The subquery hides the row id, which differs between the checkpoint and the agent.
      const rows = `(SELECT * FROM ${quoteName(name)}) AS ${quoteName(name)}`;
      for (const it of [where, `(${where}\n)`]) empty.prepare(`SELECT 1 FROM ${rows} WHERE ${it}`).bind();
    } catch (thrown) {
      errors.set(name, messageOf(thrown));
    }
  }
  empty.close();
  return errors;
}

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

/** Throws `table-unknown` or `bad-request` if an explicitly named table cannot be undone, or if no table can. */
export function selectTables(schemas: Schemas, { tables: named, where = "1" }: Selection): Selected {
  const knownNames = [...new Set([...schemas.present.tables, ...schemas.past.tables].map(({ name }) => name))];
  // Table names ignore case, so convert the operator's names to the schema's spelling.
  const requestedNames = named?.map((name) => knownNames.find((it) => it.toLowerCase() === name.toLowerCase()) ?? name);
  const errors = { past: errorsOf(schemas.past, where), present: errorsOf(schemas.present, where) };
  const notes: string[] = [];
  const results = [...new Set(requestedNames ?? knownNames)].map((name): SelectedTable | AppError => {
    const [past, table] = [schemas.past, schemas.present].map(({ tables }) => tables.find((it) => it.name === name));
    if (past === undefined || table === undefined || past.key.join() !== table.key.join())
      return incomparable(name, past, table, knownNames);
    if (errors.past.has(name) && errors.present.has(name)) {
      const hint = `Write a condition on its columns, such as --where "app = 'web'".`;
      return new AppError("bad-request", `--where does not fit ${name}: ${errors.present.get(name) ?? ""}`, { hint });
    }
    const removed = past.columns.filter((column) => !table.columns.some((it) => it.name === column.name));
    notes.push(...removed.map((column) => `${name}.${column.name} is no longer in the schema. ${ADD_AGAIN}`));
    // The line break keeps a trailing SQL comment in the condition from swallowing the closing parenthesis.
    const conditionFor = (side: keyof Schemas): string => (errors[side].has(name) ? "0" : `(${where}\n)`);
    return { table, pastTable: past, where: { past: conditionFor("past"), present: conditionFor("present") } };
  });
  const refusals = results.filter((it) => it instanceof AppError);
  const tables = results.flatMap((it) => (it instanceof AppError ? [] : [it]));
  if (refusals[0] !== undefined && (named !== undefined || tables.length === 0)) throw refusals[0];
  return { tables, notes: [...refusals.map(({ message }) => message), ...notes] };
}

function incomparable(
  name: string,
  past: TableSchema | undefined,
  present: TableSchema | undefined,
  knownNames: readonly string[],
): AppError {
  const refusal = (what: string, hint: string): AppError => new AppError("table-unknown", `${name} ${what}`, { hint });
  if (past === undefined) {
    return present === undefined
      ? refusal("is not a table of the schema", `The tables are ${knownNames.join(", ")}.`)
      : refusal(
          "is newer than the checkpoint",
          "Name a later time, or delete its rows with `patina exec --region REGION SQL`.",
        );
  }
  return present === undefined
    ? refusal("is no longer in the schema", ADD_AGAIN)
    : refusal(
        "had another primary key then",
        "Read its old rows with `patina checkpoint export URL FILE --region REGION`.",
      );
}

/**
 * Returns the error for each table on which the condition does not compile. Compiling it both with and without
 * parentheses proves that it is a single expression, unlike `1) OR (1`.
 */
function errorsOf(schema: Schema, where: string): Map<string, string> {
  const errors = new Map<string, string>();
  const empty = new Database(":memory:").exec(schema.sql);
  for (const { name } of schema.tables) {
    try {
      for (const it of [where, `(${where}\n)`]) empty.prepare(`SELECT 1 FROM ${quoteName(name)} WHERE ${it}`).bind();
    } catch (thrown) {
      errors.set(name, messageOf(thrown));
    }
  }
  empty.close();
  return errors;
}

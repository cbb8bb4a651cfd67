/**
 * Compares the schema files in an agent's configuration with the schema of its database, and describes the differences.
 * The files are used only until a schema has been applied to the cluster. The database adopts them if they neither
 * remove nor redefine a table or column. Otherwise it keeps its own schema, and ignores the files entirely.
 */
import type { Schema } from "./schema.ts";
import { isAnnotation, planSchema } from "./schema-plan.ts";

/** The most names that a message lists for each kind of difference. */
const NAMED_MAX = 8;

export interface FileDifference {
  /** Tables, columns, indexes, views and annotations that only the files have. */
  readonly adds: readonly string[];
  /** Tables, `table.column`s and annotations that only the database has, as `--ignore` names them. */
  readonly lacks: readonly string[];
  /** Columns, keys and checks that the two define differently. */
  readonly conflicts: readonly string[];
  /**
   * Whether a database without an applied schema adopts these files. The files may omit annotations, indexes and views,
   * because those hold no data.
   */
  readonly fits: boolean;
}

export function compareFiles(databaseSchema: Schema, files: Schema): FileDifference {
  const { adds, removes, conflicts } = planSchema(databaseSchema, files);
  return { adds, lacks: removes, conflicts, fits: conflicts.length === 0 && removes.every(isAnnotation) };
}

/** Completes the sentence "the files …", as in "lack notes.old, and add table tags". Empty without differences. */
export function differenceText({ adds, lacks, conflicts }: FileDifference): string {
  return [
    conflicts.length === 0 ? [] : `define ${listed(conflicts)} differently`,
    lacks.length === 0 ? [] : `lack ${listed(lacks)}`,
    adds.length === 0 ? [] : `add ${listed(adds)}`,
  ]
    .flat()
    .join(", and ");
}

function listed(names: readonly string[]): string {
  const more = names.length > NAMED_MAX ? ` and ${names.length - NAMED_MAX} more` : "";
  return names.slice(0, NAMED_MAX).join(", ") + more;
}

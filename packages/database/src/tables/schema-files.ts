/**
 * Compares an agent's schema files with the schema of a database. Until a schema is applied, the database takes the files if they lose
 * no table or column and redefine none. Otherwise it keeps its own schema, and takes no part of them.
 */
import type { Schema } from "./schema.js";
import { isAnnotation, planSchema } from "./schema-plan.js";

const NAMED_MAX = 8;

export interface FileDifference {
  /** Tables, columns, indexes, views and annotations that only the files have. */
  readonly adds: readonly string[];
  /** Tables, `table.column`s and annotations that only the database has, as `--ignore` names them. */
  readonly lacks: readonly string[];
  /** Columns, keys and checks that the two define differently. */
  readonly conflicts: readonly string[];
  /** Whether a database without an applied schema takes these files. Annotations, indexes and views hold no data, so they may go. */
  readonly fits: boolean;
}

export function compareFiles(own: Schema, files: Schema): FileDifference {
  const { adds, removes, conflicts } = planSchema(own, files);
  return { adds, lacks: removes, conflicts, fits: conflicts.length === 0 && removes.every(isAnnotation) };
}

/** Completes "the files …", as in "lack notes.old, and add table tags". Empty if the two have the same tables and add nothing else. */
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

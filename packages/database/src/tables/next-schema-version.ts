/**
 * Builds the next version of a cluster's schema, without committing it. `nextVersion` does so for a new schema text.
 * A table or column that the new text lacks is only hidden, and keeps its data. `nextVersionWithDrops` builds the
 * version that erases such data, for `patina schema drop`. Both take the `history` of versions, latest first.
 */
import { AppError, type NodeId } from "@patina/base";
import type { HiddenName } from "./hidden.ts";
import type { SchemaVersion } from "./schema-history.ts";
import { assertChangeSize, assertSchemaSize } from "./schema-limits.ts";
import { planSchema, type SchemaPlan } from "./schema-plan.ts";
import { assertAdditive, assertUsable } from "./schema-rules.ts";
import { parseSchema, type Schema } from "./schema.ts";

/**
 * Builds the next version from a schema text. `next` is undefined if the text changes nothing. The operator must
 * confirm each table or column that the text removes, by listing it in `ignored` (the flag `--ignore`).
 *
 * Throws `schema-invalid`, `schema-destructive`, or `bad-request` for an `ignored` name that the text does not remove.
 */
export function nextVersion(
  current: Schema,
  history: readonly SchemaVersion[],
  { sql, author, ignored }: { readonly sql: string; readonly author: NodeId; readonly ignored: readonly string[] },
): { readonly plan: SchemaPlan; readonly next: SchemaVersion | undefined } {
  assertSchemaSize(sql, current);
  const wanted = parseSchema(sql);
  assertUsable(wanted);
  const plan = planSchema(current, wanted);
  assertAdditive(plan, ignored);
  assertChangeSize(plan, wanted);
  // Without a history, `current` comes from the agent's schema files, and even an equal text becomes version 1.
  const isChanged = plan.adds.length + plan.removes.length + plan.discards.length > 0 || history.length === 0;
  if (!isChanged) return { plan, next: undefined };

  const [latest] = history;
  const version = (latest?.version ?? 0) + 1;
  const namesInUse = namesIn(wanted);
  // Each version inherits the list of dropped names, except for those that its text uses again.
  const dropped = (latest?.dropped ?? []).filter((name) => !namesInUse.has(name));
  return { plan, next: { version, sql, author, dropped } };
}

/**
 * Builds the schema version that erases hidden tables and columns. A name that was dropped before is listed again,
 * because it may have new data. Throws `bad-request` for a name that is not hidden, or cannot be dropped.
 */
export function nextVersionWithDrops(
  history: readonly SchemaVersion[],
  names: readonly string[],
  hidden: readonly HiddenName[],
  author: NodeId,
): SchemaVersion {
  const [latest] = history;
  const notHidden = names.find((wanted) => !hidden.some(({ name }) => name === wanted));
  if (latest === undefined || names.length === 0 || notHidden !== undefined) {
    throw new AppError("bad-request", `${notHidden ?? "nothing"} is not hidden, so it cannot be dropped`, {
      hint: `Apply a schema without it first, with --ignore. Hidden are: ${hidden.map(({ name }) => name).join(", ") || "none"}.`,
    });
  }
  const undroppable = hidden.find(({ name, isDroppable }) => !isDroppable && names.includes(name));
  if (undroppable !== undefined) {
    throw new AppError("bad-request", `${undroppable.name} cannot be dropped: a name in it has a comma or a point`, {
      hint: "Leave it hidden: it only takes disk space.",
    });
  }
  // If `latest` already lists a name, it now appears twice. The commit uses that to tell a new drop from the old one.
  const dropped = [...latest.dropped, ...new Set(names)];
  return { version: latest.version + 1, sql: latest.sql, author, dropped };
}

/** All tables and `table.column`s. */
export function namesIn({ tables }: Schema): Set<string> {
  return new Set(tables.flatMap(({ name, columns }) => [name, ...columns.map((column) => `${name}.${column.name}`)]));
}

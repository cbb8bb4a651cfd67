/**
 * Finds machine tables that a schema's own placement view does not read. The apps in such a table are never published,
 * so both `patina schema apply` and `patina status` warn about it.
 */
import { foldName, nameOf, tokenize } from "../sql/tokens.ts";
import { machineTablesOf } from "./schema-plan.ts";
import type { Schema } from "./schema.ts";

/** The view has a row `app, class` for each app of the region. Users can define their own. */
export const PLACEMENT_VIEW = "app_placement";

/** The agent's settings that the warning depends on. */
export interface Publishing {
  readonly region: string;
  readonly addressColumn: string;
}

/** Returns a warning if the view ignores a table whose machines have addresses. */
export function unpublishedTablesWarning(schema: Schema, { region, addressColumn }: Publishing): string | undefined {
  const views = new Map(schema.views.map(({ name, sql }) => [foldName(name), sql]));
  if (!views.has(PLACEMENT_VIEW)) return undefined;
  const mentioned = new Set([PLACEMENT_VIEW]);
  // The set grows during the loop, so the loop also visits every view that a visited view mentions.
  for (const name of mentioned)
    for (const token of tokenize(views.get(name) ?? "")) mentioned.add(foldName(nameOf(token) ?? ""));
  const machineTables = new Set(machineTablesOf(schema));
  const unread = schema.tables
    .filter(({ name }) => machineTables.has(name) && !mentioned.has(foldName(name)))
    .filter(({ columns }) => columns.some(({ name }) => foldName(name) === foldName(addressColumn)))
    .map(({ name }) => name);
  if (unread.length === 0) return undefined;
  return [
    `apps that have machines only in ${unread.join(", ")} are not published, because the view ${PLACEMENT_VIEW} does not read those rows`,
    `Delete the statement \`CREATE VIEW ${PLACEMENT_VIEW}\` from the schema, or extend it, and run \`patina schema apply FILE --region ${region}\``,
    "If those rows are not machines, mark the real machine tables with `-- @machines`",
  ].join(". ");
}

/**
 * Lists when tables and columns were dropped from a cluster's schema, and when they were added again. `readDrops` uses
 * these events to decide which data must be erased. They have two sources, both in the replicated schema table:
 *
 * - Records, which are rows with a text such as "dropped 7 machines.note", where 7 is the schema version.
 * - The list of dropped names in each schema version. Earlier releases write only this list, and no records.
 */
import type { Hlc } from "@patina/base";

export type DropEventKind = "dropped" | "added";

/** Builds a record's text. It includes the version, so that a second drop of the same name changes the row. */
export function recordText(kind: DropEventKind, version: number, name: string): string {
  return `${kind} ${version} ${name}`;
}

export interface DropEvent {
  readonly kind: DropEventKind;
  readonly name: string;
  readonly hlc: Hlc;
}

/** What this file needs of a row in the schema table. */
interface SchemaRow {
  /** The text of the schema, or of the record. */
  readonly sql: string;
  /** Maps each name that a version lists as dropped to whether that drop also has a record. */
  readonly listed: ReadonlyMap<string, boolean>;
  /** When the row was written. */
  readonly hlc: Hlc;
}

export function eventInRecord({ sql, hlc }: SchemaRow): DropEvent {
  const [kind, , ...name] = sql.split(" ");
  return { kind: kind === "dropped" ? "dropped" : "added", name: name.join(" "), hlc };
}

/**
 * Derives drops and additions from the lists of dropped names in the schema versions.
 *
 * Suppose that versions 7 and 8 list `machines.note`:
 *
 * - If the drop has a record, that record supplies the `dropped` event. The result has only an `added` event, at the
 *   first later version that uses the name again.
 * - Without a record, the result has a `dropped` event at version 7. Once a version 9 stops listing the name, that
 *   event moves to version 9, so that the data is erased again. Only the latest drop of a name counts.
 */
export function eventsInVersions(versions: readonly SchemaRow[]): DropEvent[] {
  const events: DropEvent[] = [];
  // The names that are dropped as of the version being examined, with the time at which each was first listed.
  const dropped = new Map<string, { readonly since: Hlc; readonly hasRecord: boolean }>();
  for (const { listed, sql, hlc } of versions) {
    for (const [name, { hasRecord }] of dropped) {
      if (listed.has(name)) continue;
      if (!hasRecord) {
        events.push({ kind: "dropped", name, hlc });
        dropped.delete(name);
      } else if (usesName(sql, name)) {
        events.push({ kind: "added", name, hlc });
        dropped.delete(name);
      }
    }
    for (const [name, isListedWithRecord] of listed) {
      const earlierEntry = dropped.get(name);
      dropped.set(name, {
        since: earlierEntry?.since ?? hlc,
        hasRecord: isListedWithRecord || earlierEntry?.hasRecord === true,
      });
    }
  }
  for (const [name, { since, hasRecord }] of dropped) {
    if (!hasRecord) events.push({ kind: "dropped", name, hlc: since });
  }
  return events;
}

/** Searches the text instead of parsing the schema. For `machines.note`, it looks for `note`. */
function usesName(schemaSql: string, name: string): boolean {
  return schemaSql.includes(name.slice(name.indexOf(".") + 1));
}

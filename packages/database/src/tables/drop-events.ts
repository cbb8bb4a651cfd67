/**
 * Works out when tables and columns were dropped from a cluster's schema, and when they were added again. After
 * `patina schema drop machines.note`, every agent must erase the values written before the drop, but keep those of a
 * later column with the same name.
 *
 * The schema table has a row for each schema version, which lists the names dropped so far. This release also adds a
 * row for each event, called a record. Earlier releases do not, so their events are inferred from the versions' lists.
 */
import type { Hlc } from "@patina/base";

export type DropEventKind = "dropped" | "added";

/** For example, "dropped 7 machines.note". The schema version makes a second drop of that name change the row. */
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
  /** A version's SQL. A record keeps its `recordText` in this column instead. */
  readonly sql: string;
  /** A version's dropped names, each with whether its drop also has a record, as in `"machines.note" => true`. */
  readonly listed: ReadonlyMap<string, boolean>;
  /** When the row was written. */
  readonly hlc: Hlc;
}

export function eventInRecord({ sql, hlc }: SchemaRow): DropEvent {
  const [kind, , ...name] = sql.split(" ");
  return { kind: kind === "dropped" ? "dropped" : "added", name: name.join(" "), hlc };
}

/** Infers events by following each name as it enters and leaves the lists of the versions, given oldest first. */
export function eventsInVersions(versions: readonly SchemaRow[]): DropEvent[] {
  const events: DropEvent[] = [];
  const dropsInForce = new Map<string, DropInForce>();
  for (const version of versions) {
    for (const [name, drop] of dropsInForce) {
      const event = eventIfDropEnds(name, drop, version);
      if (event === undefined) continue;
      events.push(event);
      dropsInForce.delete(name);
    }
    addListedDrops(dropsInForce, version);
  }
  // These names are still dropped. Unless a record gives the time, use that of the first version that listed them.
  for (const [name, { firstListedAt, hasRecord }] of dropsInForce) {
    if (!hasRecord) events.push({ kind: "dropped", name, hlc: firstListedAt });
  }
  return events;
}

/** The drop of a name that has not returned to the schema in any version examined so far. */
interface DropInForce {
  readonly firstListedAt: Hlc;
  readonly hasRecord: boolean;
}

/**
 * Suppose that version 5 lists `machines.note` as dropped, and version 8 no longer does. This returns the event for
 * version 8, or undefined if the name stays dropped.
 */
function eventIfDropEnds(name: string, drop: DropInForce, { listed, sql, hlc }: SchemaRow): DropEvent | undefined {
  if (listed.has(name)) return undefined;
  // Without a record, no event has reported the drop yet. Reporting it with the time of version 8 erases everything
  // written until then, so the new `note` starts out empty.
  if (!drop.hasRecord) return { kind: "dropped", name, hlc };
  // The record has already reported the drop, which ends only if version 8 really defines `note` again.
  return usesName(sql, name) ? { kind: "added", name, hlc } : undefined;
}

function addListedDrops(dropsInForce: Map<string, DropInForce>, version: SchemaRow): void {
  for (const [name, hasRecord] of version.listed) {
    const known = dropsInForce.get(name);
    dropsInForce.set(name, {
      firstListedAt: known?.firstListedAt ?? version.hlc,
      hasRecord: hasRecord || known?.hasRecord === true,
    });
  }
}

/** Searches the text instead of parsing the schema. For `machines.note`, it looks for `note`. */
function usesName(schemaSql: string, name: string): boolean {
  return schemaSql.includes(name.slice(name.indexOf(".") + 1));
}

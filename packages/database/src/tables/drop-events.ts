/**
 * Works out when tables and columns were dropped from a cluster's schema, and when they were added again. After
 * `patina schema drop machines.note`, every agent must erase the values written before the drop, but keep those of a
 * later column with the same name.
 *
 * The events come from two kinds of rows in the replicated schema table:
 *
 * - A _record_ states one event directly. Earlier releases write no records.
 * - A _version_ of the schema lists the names that are currently dropped. Comparing the lists of successive versions
 *   reveals the events that have no record.
 */
import type { Hlc } from "@patina/base";

export type DropEventKind = "dropped" | "added";

/**
 * Returns a record's text, such as "dropped 7 machines.note". A second drop of that name overwrites the same row. The
 * schema version, 7, makes the two texts differ, so that the row gets a new timestamp.
 */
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
  /** Maps each name that a version lists as dropped to whether the drop also has a record. */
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
  // These names are still dropped. A drop without a record gets the time of the first version that listed the name.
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
 * Returns the event with which a version ends a drop, or undefined if the name stays dropped. For example, version 5
 * lists `machines.note` as dropped, and version 8 no longer lists it.
 */
function eventIfDropEnds(name: string, drop: DropInForce, { listed, sql, hlc }: SchemaRow): DropEvent | undefined {
  if (listed.has(name)) return undefined;
  // A "dropped" event means "erase the values older than this". Without a record, the drop is dated at version 8 rather
  // than 5, so that a `note` which version 8 brings back starts out empty.
  if (!drop.hasRecord) return { kind: "dropped", name, hlc };
  // The record supplies the "dropped" event. Add an "added" event only if version 8 really defines `note` again.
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

/** Whether the schema's text contains the name. For `machines.note`, it searches for `note`, without parsing. */
function usesName(schemaSql: string, name: string): boolean {
  return schemaSql.includes(name.slice(name.indexOf(".") + 1));
}

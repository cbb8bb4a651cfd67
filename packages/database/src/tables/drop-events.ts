/**
 * Works out when tables and columns were dropped from a cluster's schema, and when they were added again. After
 * `patina schema drop machines.note`, every agent must erase the values written before the drop, but keep those of a
 * later column with the same name. The times come from two kinds of rows in the replicated schema table:
 *
 * - A schema version has the schema's SQL and a list of dropped names, which later versions inherit.
 * - A record notes a single event, with a text such as "dropped 7 machines.note", where 7 is the schema version.
 *
 * Earlier releases write no records, so their drops and additions must be inferred from the lists.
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
 * Infers events from the schema versions, given oldest first. Suppose that versions 7 and 8 list `machines.note`:
 *
 *   the drop has   what follows                      inferred event
 *   a record       nothing                           none, because the record already tells of the drop
 *   a record       version 9 uses the name again     `added` at version 9
 *   no record      nothing                           `dropped` at version 7
 *   no record      version 9 stops listing the name  `dropped` at version 9, which erases all data written until then
 */
export function eventsInVersions(versions: readonly SchemaRow[]): DropEvent[] {
  const events: DropEvent[] = [];
  const dropsInForce = new Map<string, DropInForce>();
  for (const version of versions) {
    for (const [name, drop] of dropsInForce) {
      const event = eventIfNameReturns(name, drop, version);
      if (event === undefined) continue;
      events.push(event);
      dropsInForce.delete(name);
    }
    addListedDrops(dropsInForce, version);
  }
  // These names have never returned.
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

/** Returns undefined if the name stays dropped in this version. */
function eventIfNameReturns(name: string, drop: DropInForce, { listed, sql, hlc }: SchemaRow): DropEvent | undefined {
  if (listed.has(name)) return undefined;
  if (!drop.hasRecord) return { kind: "dropped", name, hlc };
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

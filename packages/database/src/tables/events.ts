/**
 * Reads and writes the cluster's audit log, in which each event says who performed an operation, such as a drain.
 *
 * An event has a row for the operation's start, and one for its outcome. Several agents may serve the same operation
 * and write the same rows, so each kind of outcome has its own row: a late failure must not overwrite a success.
 *
 * The rows are stored in the members table, because every release replicates that table. Its column `node` holds the
 * row's id, such as `event/<key>`, and its column `db` holds the details as JSON.
 *
 * The digest leaves that table out, so a restore can record its own event and still match its checkpoint.
 */
import type { RowWrite, SqlValue } from "@patina/base";
import { eventField as field, MEMBER_RECORDS } from "../records/cluster-records.ts";
import { rowsTable } from "./layout.ts";
import { MEMBERS_TABLE_NAME } from "./members.ts";
import type { EventDetails } from "../records/detail-codecs.ts";

/** The possible outcomes. If agents have recorded several for one operation, the first in this list is reported. */
export const EVENT_OUTCOMES = ["done", "failed", "interrupted"] as const;

/** How many events a cluster keeps. `surplusEventDeletions` chooses which ones to delete. */
export const EVENTS_MAX = 2000;
/** The most old events to delete for one new event. After a network partition, the log can be twice its limit. */
const DROPPED_AT_ONCE_MAX = 50;

export interface EventStart {
  /** Identifies the event: either hex digits, or a name that every agent derives in the same way. */
  readonly key: string;
  readonly atMs: number;
  readonly action: string;
  readonly subject: string;
  /** Who performed the operation: the caller's credential, `anonymous`, or `patina`. */
  readonly by: string;
  /** The account and the host that ran the command, as reported by the command itself. */
  readonly user?: string | undefined;
  readonly from?: string | undefined;
  readonly agent?: string | undefined;
  readonly reason?: string | undefined;
}

export interface EventEnd {
  readonly outcome: (typeof EVENT_OUTCOMES)[number];
  readonly atMs: number;
  readonly detail?: string | undefined;
}

export interface StoredEvent extends EventStart {
  readonly end: EventEnd | undefined;
}

export interface EventFilter {
  readonly sinceMs: number;
  readonly action: string | undefined;
  readonly limit: number;
}

export type Read = (sql: string, params?: readonly SqlValue[]) => readonly (readonly unknown[])[];

// For each kind of row, `key.of(…)` builds an id, and `key.sql` is the SQL condition that matches all such ids.
// `field("by")` is the SQL that reads one detail from a row's JSON.
const { event: START, eventEnd: END, outage: OUTAGE } = MEMBER_RECORDS;
const TABLE = rowsTable(MEMBERS_TABLE_NAME);
const FROM_STARTS = `FROM ${TABLE} WHERE ${START.key.sql}`;
/** Selects one event's outcome rows, whose ids lie between the two bounds from `END.key.boundsOf`. */
const ENDS_SQL = `SELECT node, db FROM ${TABLE} WHERE node > ? AND node < ?`;

/** Selects all rows of events and outages, so that a restore can preserve them. */
export const EVENT_ROWS = `SELECT node, db FROM ${TABLE} WHERE ${START.key.sql} OR ${END.key.sql} OR ${OUTAGE.key.sql}`;

/** Builds a row of the members table. It is flagged as evicted, so that no release counts it as a member. */
export function eventRow(id: string, details: string): RowWrite {
  return { table: MEMBERS_TABLE_NAME, values: { node: id, db: details, evicted: 1n } };
}

export function eventStartRow({ key, atMs, ...texts }: EventStart): RowWrite {
  return eventRow(START.key.of(key), START.details.encode({ atMs, texts }));
}

export function eventEndRow(key: string, { outcome, atMs, ...texts }: EventEnd): RowWrite {
  return eventRow(END.key.of(key, outcome), END.details.encode({ atMs, texts }));
}

/** Returns the matching events, newest first. */
export function readEvents(read: Read, { sinceMs, action, limit }: EventFilter): StoredEvent[] {
  // Without an action to filter by, the comparison gives NULL, which `coalesce` turns into a match.
  const sql = `SELECT node, db ${FROM_STARTS} AND ${field("atMs")} >= ? AND coalesce(${field("action")} = ?, 1)
    ORDER BY ${field("atMs")} DESC, node LIMIT ?`;
  return read(sql, [sinceMs, action ?? null, limit]).map((row) => eventFromStartRow(read, row));
}

export function readEvent(read: Read, key: string): StoredEvent | undefined {
  const [row] = read(`SELECT node, db FROM ${TABLE} WHERE node = ?`, [START.key.of(key)]);
  return row && eventFromStartRow(read, row);
}

/**
 * Returns the deletions that make room for one more event. Events are grouped by caller and action, and the largest
 * group loses its oldest events. A caller who floods the log therefore displaces only its own events.
 */
export function surplusEventDeletions(read: Read): RowWrite[] {
  const eventCount = Number(read(`SELECT count(*) ${FROM_STARTS}`)[0]?.[0]);
  const surplus = Math.min(eventCount + 1 - EVENTS_MAX, DROPPED_AT_ONCE_MAX);
  if (surplus <= 0) return [];
  // Number each group's events from the newest (`place` 1) to the oldest, and delete the highest places first. With
  // groups of 1,990 and 10 events, place 1,990 goes first: the oldest event of the large group.
  const place = `row_number() OVER (PARTITION BY ${field("by")}, ${field("action")} ORDER BY ${field("atMs")} DESC, node)`;
  const sql = `SELECT node FROM (SELECT node, ${field("atMs")} AS at, ${place} AS place ${FROM_STARTS}) ORDER BY place DESC, at LIMIT ?`;
  // Each event's start row is deleted together with the rows of its outcomes.
  return read(sql, [surplus])
    .flatMap(([id]) => [id, ...read(ENDS_SQL, END.key.boundsOf(eventKeyOf(id))).map(([end]) => end)])
    .map((id) => ({ table: MEMBERS_TABLE_NAME, values: { node: String(id) }, deleted: true }));
}

/** Extracts the event's key from the id of its start row, `event/<key>`. */
function eventKeyOf(id: unknown): string {
  return START.key.partsIn(String(id))?.[0] ?? "";
}

/** Builds an event from its start row, and looks up its outcome. */
function eventFromStartRow(read: Read, [id, json]: readonly unknown[]): StoredEvent {
  const key = eventKeyOf(id);
  const { atMs, texts } = parseDetails(json);
  const { action = "", subject = "", by = "", user, from, agent, reason } = texts;
  const ends = new Map(read(ENDS_SQL, END.key.boundsOf(key)).map(([endId, details]) => [endId, parseDetails(details)]));
  // Take the first outcome that has a row, so that `done` wins over `failed`.
  const [end] = EVENT_OUTCOMES.flatMap((outcome) => {
    const found = ends.get(END.key.of(key, outcome));
    return found === undefined ? [] : [{ outcome, atMs: found.atMs, detail: found.texts["detail"] }];
  });
  return { key, atMs, action, subject, by, user, from, agent, reason, end };
}

function parseDetails(json: unknown): EventDetails {
  return START.details.decode(String(json)) ?? { atMs: 0, texts: {} };
}

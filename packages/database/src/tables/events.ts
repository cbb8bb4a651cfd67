/**
 * Reads and writes the cluster's event log, which records who performed which operation. An event has one row for the
 * operation's start and one for its outcome, both stored in the replicated members table. If several agents serve the
 * same operation, they write the same rows. Each kind of outcome has a separate row, so a late failure never replaces a
 * success.
 */
import type { RowWrite, SqlValue } from "@patina/base";
import { eventField as field, MEMBER_RECORDS } from "../records/cluster-records.js";
import { rowsTable } from "./layout.js";
import { MEMBERS_TABLE_NAME } from "./members.js";
import type { EventDetails } from "../records/detail-codecs.js";

/** The possible outcomes. If an operation has several, the one that comes first in this list is reported. */
export const EVENT_OUTCOMES = ["done", "failed", "interrupted"] as const;

/** How many events a cluster keeps. `surplusEvents` chooses which ones to delete. */
export const EVENTS_MAX = 2000;
/** The most events that one new event displaces. After a network partition, the log can be twice its normal size. */
const DROPPED_AT_ONCE_MAX = 50;

export interface EventStart {
  /** Identifies the event: either hex digits, or a name that every agent derives in the same way. */
  readonly key: string;
  readonly atMs: number;
  readonly action: string;
  readonly subject: string;
  /** The credential, `anonymous`, or `patina`. */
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

// In the members table, the column `node` holds a record's key, and `db` holds its details as JSON.
const { event: START, eventEnd: END, outage: OUTAGE } = MEMBER_RECORDS;
const ROWS = rowsTable(MEMBERS_TABLE_NAME);
const STARTS = `FROM ${ROWS} WHERE ${START.key.sql}`;
const ENDS = `SELECT node, db FROM ${ROWS} WHERE node > ? AND node < ?`;

/** Selects all rows of events and outages. A restore carries them into the next generation with `eventRow`. */
export const EVENT_ROWS = `SELECT node, db FROM ${ROWS} WHERE ${START.key.sql} OR ${END.key.sql} OR ${OUTAGE.key.sql}`;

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
  const sql = `SELECT node, db ${STARTS} AND ${field("atMs")} >= ? AND coalesce(${field("action")} = ?, 1)
    ORDER BY ${field("atMs")} DESC, node LIMIT ?`;
  return read(sql, [sinceMs, action ?? null, limit]).map((row) => eventIn(read, row));
}

export function readEvent(read: Read, key: string): StoredEvent | undefined {
  const [row] = read(`SELECT node, db FROM ${ROWS} WHERE node = ?`, [START.key.of(key)]);
  return row && eventIn(read, row);
}

/**
 * Returns the deletions that make room for one more event. Events are grouped by caller and action, and the largest
 * group loses its oldest events. A caller who floods the log therefore displaces only its own events.
 */
export function surplusEvents(read: Read): RowWrite[] {
  const eventCount = Number(read(`SELECT count(*) ${STARTS}`)[0]?.[0]);
  const surplus = Math.min(eventCount + 1 - EVENTS_MAX, DROPPED_AT_ONCE_MAX);
  if (surplus <= 0) return [];
  // Each group is numbered from its newest event, so the highest numbers are the oldest events of the largest groups.
  const place = `row_number() OVER (PARTITION BY ${field("by")}, ${field("action")} ORDER BY ${field("atMs")} DESC, node)`;
  const sql = `SELECT node FROM (SELECT node, ${field("atMs")} AS at, ${place} AS place ${STARTS}) ORDER BY place DESC, at LIMIT ?`;
  // Each event's start row is deleted together with the rows of its outcomes.
  return read(sql, [surplus])
    .flatMap(([id]) => [id, ...read(ENDS, END.key.boundsOf(keyIn(id))).map(([end]) => end)])
    .map((id) => ({ table: MEMBERS_TABLE_NAME, values: { node: String(id) }, deleted: true }));
}

/** Extracts the event's key from the id of its start row, `event/<key>`. */
function keyIn(id: unknown): string {
  return START.key.partsIn(String(id))?.[0] ?? "";
}

/** Builds an event from its start row, and looks up its outcome. */
function eventIn(read: Read, [id, json]: readonly unknown[]): StoredEvent {
  const key = keyIn(id);
  const { atMs, texts } = detailsIn(json);
  const { action = "", subject = "", by = "", user, from, agent, reason } = texts;
  const ends = new Map(read(ENDS, END.key.boundsOf(key)).map(([endId, details]) => [endId, detailsIn(details)]));
  const [end] = EVENT_OUTCOMES.flatMap((outcome) => {
    const found = ends.get(END.key.of(key, outcome));
    return found === undefined ? [] : [{ outcome, atMs: found.atMs, detail: found.texts["detail"] }];
  });
  return { key, atMs, action, subject, by, user, from, agent, reason, end };
}

function detailsIn(json: unknown): EventDetails {
  return START.details.decode(String(json)) ?? { atMs: 0, texts: {} };
}

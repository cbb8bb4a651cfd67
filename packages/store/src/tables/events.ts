/**
 * The record of who did what, as rows in the table of members. Every release replicates that table, and leaves it out of the data's digest,
 * so a restored region still has the digest of its checkpoint. Earlier releases take these rows for evicted strangers.
 *
 *   event/KEY           the operation has begun
 *   event/KEY/OUTCOME   it has ended so
 *
 * Several agents may serve one operation, and then write the same rows. Each outcome has its own row, so a late failure never replaces a
 * success. `db` has the details as JSON.
 */
import type { RowWrite, SqlValue } from "@patina/base";
import { rowsTable } from "./layout.js";
import { EVENT_PREFIX, MEMBERS_TABLE_NAME } from "./members.js";

/** The first one counts if an operation has several. */
export const EVENT_OUTCOMES = ["done", "failed", "interrupted"] as const;

/** The events that a cluster keeps. Beyond that, the caller who has the most events of one action loses the oldest. */
export const EVENTS_MAX = 2000;
/** Longer texts are cut. */
export const EVENT_TEXT_CHARS_MAX = 300;
/** After a partition the record may be twice as long. Each new event then shortens it by this much. */
const DROPPED_AT_ONCE_MAX = 50;

export interface EventStart {
  /** Hex digits, or a name that all agents derive. */
  readonly key: string;
  readonly atMs: number;
  readonly action: string;
  readonly subject: string;
  /** The credential, `anonymous`, or `patina`. */
  readonly by: string;
  /** The account and host that ran the command, as the command tells. */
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

type Read = (sql: string, params?: readonly SqlValue[]) => readonly (readonly unknown[])[];

const ALL = `FROM ${rowsTable(MEMBERS_TABLE_NAME)} WHERE node > '${EVENT_PREFIX}' AND node < 'event0'`;
const STARTS = `${ALL} AND node NOT GLOB '${EVENT_PREFIX}*/*'`;
const ENDS = `SELECT node, db FROM ${rowsTable(MEMBERS_TABLE_NAME)} WHERE node > ? || '/' AND node < ? || '0'`;
/** Any member can write these rows, and a bad one must not keep the others from being read. */
const field = (name: string): string => `iif(json_valid(db), db ->> '$.${name}', NULL)`;
/** The latest time that a date can have. */
const TIME_MS_MAX = 8.64e15;

/** All rows of the record, for a restore, which carries them into the next generation with `eventRow`. */
export const EVENT_ROWS = `SELECT node, db ${ALL}`;

export function eventRow(id: string, details: string): RowWrite {
  return { table: MEMBERS_TABLE_NAME, values: { node: id, db: details, evicted: 1n } };
}

export function eventStartRow({ key, ...details }: EventStart): RowWrite {
  return eventRow(EVENT_PREFIX + key, jsonOf(details));
}

export function eventEndRow(key: string, { outcome, ...details }: EventEnd): RowWrite {
  return eventRow(`${EVENT_PREFIX}${key}/${outcome}`, jsonOf(details));
}

/** The newest first. */
export function readEvents(read: Read, { sinceMs, action, limit }: EventFilter): StoredEvent[] {
  const sql = `SELECT node, db ${STARTS} AND ${field("atMs")} >= ? AND coalesce(${field("action")} = ?, 1)
    ORDER BY ${field("atMs")} DESC, node LIMIT ?`;
  return read(sql, [sinceMs, action ?? null, limit]).map((row) => eventIn(read, row));
}

export function readEvent(read: Read, key: string): StoredEvent | undefined {
  const [row] = read(`SELECT node, db FROM ${rowsTable(MEMBERS_TABLE_NAME)} WHERE node = ?`, [EVENT_PREFIX + key]);
  return row && eventIn(read, row);
}

/** The deletions that make room for one more event. A caller who floods the record therefore pushes out only its own events. */
export function surplusEvents(read: Read): RowWrite[] {
  const surplus = Math.min(Number(read(`SELECT count(*) ${STARTS}`)[0]?.[0]) + 1 - EVENTS_MAX, DROPPED_AT_ONCE_MAX);
  if (surplus <= 0) return [];
  // The highest places belong to the oldest events of the largest groups.
  const place = `row_number() OVER (PARTITION BY ${field("by")}, ${field("action")} ORDER BY ${field("atMs")} DESC, node)`;
  const sql = `SELECT node FROM (SELECT node, ${field("atMs")} AS at, ${place} AS place ${STARTS}) ORDER BY place DESC, at LIMIT ?`;
  return read(sql, [surplus])
    .flatMap(([id]) => [id, ...read(ENDS, [String(id), String(id)]).map(([end]) => end)])
    .map((id) => ({ table: MEMBERS_TABLE_NAME, values: { node: String(id) }, deleted: true }));
}

function jsonOf({ atMs, ...texts }: { readonly atMs: number }): string {
  const cut = (_: string, value: unknown): unknown =>
    typeof value === "string" && value.length > EVENT_TEXT_CHARS_MAX
      ? `${value.slice(0, EVENT_TEXT_CHARS_MAX - 1)}…`
      : value;
  return JSON.stringify({ atMs: Math.floor(atMs), ...texts }, cut);
}

function eventIn(read: Read, [id, json]: readonly unknown[]): StoredEvent {
  const { atMs, texts } = detailsIn(json);
  const { action = "", subject = "", by = "", user, from, agent, reason } = texts;
  const ends = new Map(read(ENDS, [String(id), String(id)]).map(([endId, details]) => [endId, detailsIn(details)]));
  const [end] = EVENT_OUTCOMES.flatMap((outcome) => {
    const found = ends.get(`${String(id)}/${outcome}`);
    return found === undefined ? [] : [{ outcome, atMs: found.atMs, detail: found.texts["detail"] }];
  });
  return { key: String(id).slice(EVENT_PREFIX.length), atMs, action, subject, by, user, from, agent, reason, end };
}

function detailsIn(json: unknown): { atMs: number; texts: Partial<Record<string, string>> } {
  try {
    const { atMs, ...rest } = JSON.parse(String(json)) as Record<string, unknown>;
    const texts = Object.entries(rest).filter((entry): entry is [string, string] => typeof entry[1] === "string");
    return { atMs: Math.min(Math.max(Number(atMs) || 0, 0), TIME_MS_MAX), texts: Object.fromEntries(texts) };
  } catch {
    return { atMs: 0, texts: {} }; // As for `field`.
  }
}

/**
 * Declares the kinds of records that Patina keeps in its replicated system tables: members, events, worker names, and
 * administrative state such as drains (called orders). Each declaration gives the form of the record's key, the
 * encoding of its details, how long it is kept, and what a restore does with it. The records in the token table are
 * declared in `access-records.ts`.
 */
import type { AbsenceRecord, Outage } from "@patina/endpoints";
import { z } from "zod";
import { type Details, KeyForm, parsedJson, type RecordKind } from "./kind.js";

export const RECORD_TABLES = {
  checkpoints: "_patina_checkpoints",
  members: "_patina_members",
  moves: "_patina_moves",
  orders: "_patina_orders",
  registrars: "_patina_registrars",
  schemas: "_patina_schemas",
  tokens: "_patina_tokens",
  workers: "_patina_workers",
} as const;

/** Longer texts in an event are truncated. */
export const EVENT_TEXT_CHARS_MAX = 300;
/** The latest time that a date can have. */
export const TIME_MS_MAX = 8.64e15;
/**
 * The length of each key hash in a `Drop`, in base64 characters (36 bits). Even if a record lists as many rows as it
 * can, the chance of mistaking a user's deletion for one of them is only 1 in 14 million.
 */
export const DROP_HASH_CHARS = 6;

export interface EventDetails {
  readonly atMs: number;
  readonly texts: Readonly<Record<string, string | undefined>>;
}

/** Records which rows the automatic removal of a host has deleted, so that the host can rewrite them if it returns. */
export interface Drop {
  /** The node ids of the hosts whose rows were dropped. */
  readonly nodes: readonly string[];
  /** A short hash of each deleted row's table and key. */
  readonly hashes: readonly string[];
}

// Each of the following codecs converts one type of details to and from the text of a column.
const nothing: Details<undefined> = { encode: () => "", decode: () => undefined };
const text: Details<string> = { encode: (it) => it, decode: (it) => it };
const nodes: Details<readonly string[]> = {
  encode: (it) => it.join(),
  decode: (it) => (it === "" ? [] : it.split(",")),
};
const seconds: Details<number> = { encode: String, decode: Number };
const times: Details<readonly number[]> = {
  encode: (it) => it.join(),
  decode: (it) => (it.match(/\d+/g) ?? []).map(Number),
};

/** Says how a node departed. The text is empty once the node has returned. */
const departure: Details<"left" | "dead" | undefined> = {
  encode: (how) => how ?? "",
  decode: (it) => (it === "left" || it === "dead" ? it : undefined),
};

const absence: Details<AbsenceRecord> = {
  encode: (it) => JSON.stringify(it),
  decode: (it) => {
    const { awayMs, isRemoved, droppedIn } = (parsedJson(it) ?? {}) as Partial<Record<keyof AbsenceRecord, unknown>>;
    return {
      awayMs: typeof awayMs === "number" ? awayMs : 0,
      ...(isRemoved === true && { isRemoved }),
      ...(typeof droppedIn === "number" && { droppedIn }),
    };
  },
};

/** The text is the comma-separated node ids, a space, and then the fixed-length hashes without separators. */
const drop: Details<Drop> = {
  encode: (it) => `${it.nodes.join()} ${it.hashes.join("")}`,
  decode: (it) => {
    const [owners = "", hashes = ""] = it.split(" ");
    return { nodes: owners.split(","), hashes: hashes.match(new RegExp(`.{${DROP_HASH_CHARS}}`, "g")) ?? [] };
  },
};

const event: Details<EventDetails> = {
  encode: ({ atMs, texts }) =>
    JSON.stringify({ atMs: Math.floor(atMs), ...texts }, (_, value: unknown) =>
      typeof value === "string" && value.length > EVENT_TEXT_CHARS_MAX
        ? `${value.slice(0, EVENT_TEXT_CHARS_MAX - 1)}…`
        : value,
    ),
  decode: (it) => {
    const { atMs, ...rest } = (parsedJson(it) ?? {}) as Record<string, unknown>;
    const texts = Object.entries(rest).filter((entry): entry is [string, string] => typeof entry[1] === "string");
    return { atMs: Math.min(Math.max(Number(atMs) || 0, 0), TIME_MS_MAX), texts: Object.fromEntries(texts) };
  },
};

export const timeMs = z.number().min(0).max(TIME_MS_MAX);
const outageShape = z.object({
  names: z.array(z.string()).min(1),
  away: z.array(z.string()),
  isStopped: z.boolean(),
  times: z.number(),
  firstMs: timeMs,
  downMs: timeMs,
  lastMs: timeMs,
});
const outage: Details<Omit<Outage, "key">> = {
  encode: (it) => JSON.stringify(it),
  decode: (it) => outageShape.safeParse(parsedJson(it)).data,
};

/** Returns the SQL for one field of an event's details, which are stored as JSON in the column `db`. */
export function eventField(name: string): string {
  return `iif(json_valid(db), db ->> '$.${name}', NULL)`;
}

const inMembersTable = (form: string) => ({ table: RECORD_TABLES.members, key: new KeyForm("node", form) });
const inWorkersTable = (form: string) => ({ table: RECORD_TABLES.workers, key: new KeyForm("node", form) });
/** A cancelled order keeps its row, which is marked as inactive. */
const inOrdersTable = (form: string) => ({
  table: RECORD_TABLES.orders,
  key: new KeyForm("kind", form),
  restore: "present" as const,
});
const inOwnTable = (table: string, column: string) => ({ table, key: new KeyForm(column, "<any...>") });

/**
 * The records in the members table, whose details are in the column `db`. Earlier releases treat a kind that they do
 * not know as an evicted member. This table is excluded from the data digest, so recording an event does not change the
 * digest.
 */
export const MEMBER_RECORDS = {
  event: { ...inMembersTable("event/<key>"), details: event, lifetime: "the latest 2,000", restore: "in-same-store" },
  eventEnd: {
    ...inMembersTable("event/<key>/<outcome>"),
    details: event,
    lifetime: "with its event",
    restore: "in-same-store",
  },
  /**
   * The key begins with `event/` for the sake of version 0.3.0. That release does not count such rows as members,
   * preserves them in a restore, and does not list a key with this many parts as an event.
   */
  outage: {
    ...inMembersTable("event/outage/<kind>/<key>"),
    details: outage,
    lifetime: "the latest 500",
    restore: "in-same-store",
  },
  member: { ...inMembersTable("<node>"), lifetime: "for ever", restore: "if-running" },
  departure: { ...inMembersTable("<node>/gone"), details: departure, lifetime: "for ever", restore: "deleted" },
  /** The node was running when the restored checkpoint was taken, but not during the restore. */
  absentAtRestore: { ...inMembersTable("<node>/dropped"), lifetime: "one generation", restore: "deleted" },
} as const satisfies Record<string, RecordKind>;

/** Each node's worker names. Earlier releases treat a former name as an evicted agent whose worker is down. */
export const NAME_RECORDS = {
  name: { ...inWorkersTable("<node>"), lifetime: "for ever", restore: "as-checkpointed" },
  formerName: { ...inWorkersTable("<node>/<name...>"), lifetime: "for ever", restore: "as-checkpointed" },
} as const satisfies Record<string, RecordKind>;

/** Administrative state, with its details in the column `detail`. `OrderDetails` explains what each kind means. */
export const ORDER_RECORDS = {
  drain: { ...inOrdersTable("drain"), details: nothing, lifetime: "until a resume or a removal" },
  shutdown: { ...inOrdersTable("shutdown"), details: text, lifetime: "until its host boots, or a successor runs" },
  removal: { ...inOrdersTable("removal"), details: nodes, lifetime: "until a resume" },
  transfer: { ...inOrdersTable("transfer"), details: nodes, lifetime: "counts for an hour" },
  autoRemove: { ...inOrdersTable("auto-remove"), details: seconds, lifetime: "until it is set to `never`" },
  tenure: { ...inOrdersTable("tenure/<node>"), details: times, lifetime: "for ever" },
  absence: { ...inOrdersTable("absence/<node>"), details: absence, lifetime: "until its host returns" },
  clearing: {
    ...inOrdersTable("clearing/<node>"),
    details: nothing,
    lifetime: "until its host has obeyed, or a resume",
  },
  adoption: {
    ...inOrdersTable("adoption/<node>"),
    details: nothing,
    lifetime: "until its host has obeyed; counts for an hour",
  },
  /** This record is always written as inactive, so agents do not keep it in memory. */
  drop: { ...inOrdersTable("dropped/<write...>"), details: drop, lifetime: "for ever", restore: "as-checkpointed" },
} as const satisfies Record<string, RecordKind>;

/** The kinds of records that each have a table of their own. */
export const OTHER_RECORDS = {
  schema: { ...inOwnTable(RECORD_TABLES.schemas, "version"), lifetime: "for ever", restore: "as-checkpointed" },
  checkpoint: {
    ...inOwnTable(RECORD_TABLES.checkpoints, "level"),
    lifetime: "the latest of each level",
    restore: "in-same-store",
  },
  move: {
    ...inOwnTable(RECORD_TABLES.moves, "id"),
    lifetime: "until the move has expired",
    restore: "as-checkpointed",
  },
  lease: {
    ...inOwnTable(RECORD_TABLES.registrars, "source"),
    lifetime: "until its registrar leaves, or its scheduler releases it",
    restore: "as-checkpointed",
  },
} as const satisfies Record<string, RecordKind>;

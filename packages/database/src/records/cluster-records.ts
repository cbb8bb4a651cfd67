/** The records about a cluster's members, workers and orders. `access-records.ts` has those in the table of tokens. */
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

/** Longer texts of an event are cut. */
export const EVENT_TEXT_CHARS_MAX = 300;
/** The latest time that a date can have. */
export const TIME_MS_MAX = 8.64e15;
/** 36 bits of a dropped row's key. A user's deletion passes for a guess once in 14 million times, with a full record. */
export const DROP_HASH_CHARS = 6;

export interface EventDetails {
  readonly atMs: number;
  readonly texts: Readonly<Record<string, string | undefined>>;
}

export interface Drop {
  /** Of the hosts whose rows were dropped. */
  readonly nodes: readonly string[];
  readonly hashes: readonly string[];
}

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

/** Empty after the node's return. */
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

/** SQL for one field of an event's details. */
export function eventField(name: string): string {
  return `iif(json_valid(db), db ->> '$.${name}', NULL)`;
}

const ofMembers = (form: string) => ({ table: RECORD_TABLES.members, key: new KeyForm("node", form) });
const ofWorkers = (form: string) => ({ table: RECORD_TABLES.workers, key: new KeyForm("node", form) });
/** A lifted order keeps its row. */
const ofOrders = (form: string) => ({
  table: RECORD_TABLES.orders,
  key: new KeyForm("kind", form),
  restore: "present" as const,
});
const alone = (table: string, column: string) => ({ table, key: new KeyForm(column, "<any...>") });

/**
 * In the table of members the details are in `db`, and earlier releases take every further kind for an evicted stranger. That table is left
 * out of the data's digest, so events do not change it.
 */
export const MEMBER_RECORDS = {
  event: { ...ofMembers("event/<key>"), details: event, lifetime: "the latest 2,000", restore: "in-same-store" },
  eventEnd: {
    ...ofMembers("event/<key>/<outcome>"),
    details: event,
    lifetime: "with its event",
    restore: "in-same-store",
  },
  /** Version 0.3.0 keeps all that begins with `event/` out of its members and through restores, and lists no key with further parts. */
  outage: {
    ...ofMembers("event/outage/<kind>/<key>"),
    details: outage,
    lifetime: "the latest 500",
    restore: "in-same-store",
  },
  member: { ...ofMembers("<node>"), lifetime: "for ever", restore: "if-running" },
  departure: { ...ofMembers("<node>/gone"), details: departure, lifetime: "for ever", restore: "deleted" },
  /** The node ran at the checkpoint from which this generation began, but not during the restore. */
  absentAtRestore: { ...ofMembers("<node>/dropped"), lifetime: "one generation", restore: "deleted" },
} as const satisfies Record<string, RecordKind>;

/** Earlier releases take a former name for an evicted agent, whose worker is down. */
export const NAME_RECORDS = {
  name: { ...ofWorkers("<node>"), lifetime: "for ever", restore: "as-checkpointed" },
  formerName: { ...ofWorkers("<node>/<name...>"), lifetime: "for ever", restore: "as-checkpointed" },
} as const satisfies Record<string, RecordKind>;

/** The details are in `detail`. `OrderDetails` says what each order means. */
export const ORDER_RECORDS = {
  drain: { ...ofOrders("drain"), details: nothing, lifetime: "until a resume or a removal" },
  shutdown: { ...ofOrders("shutdown"), details: text, lifetime: "until its host boots, or a successor runs" },
  removal: { ...ofOrders("removal"), details: nodes, lifetime: "until a resume" },
  transfer: { ...ofOrders("transfer"), details: nodes, lifetime: "counts for an hour" },
  autoRemove: { ...ofOrders("auto-remove"), details: seconds, lifetime: "until it is set to `never`" },
  tenure: { ...ofOrders("tenure/<node>"), details: times, lifetime: "for ever" },
  absence: { ...ofOrders("absence/<node>"), details: absence, lifetime: "until its host returns" },
  clearing: { ...ofOrders("clearing/<node>"), details: nothing, lifetime: "until its host has obeyed, or a resume" },
  adoption: {
    ...ofOrders("adoption/<node>"),
    details: nothing,
    lifetime: "until its host has obeyed; counts for an hour",
  },
  /** It is never in force, so agents do not keep it in memory. */
  drop: { ...ofOrders("dropped/<write...>"), details: drop, lifetime: "for ever", restore: "as-checkpointed" },
} as const satisfies Record<string, RecordKind>;

/** Each has a table to itself. */
export const OTHER_RECORDS = {
  schema: { ...alone(RECORD_TABLES.schemas, "version"), lifetime: "for ever", restore: "as-checkpointed" },
  checkpoint: {
    ...alone(RECORD_TABLES.checkpoints, "level"),
    lifetime: "the latest of each level",
    restore: "in-same-store",
  },
  move: { ...alone(RECORD_TABLES.moves, "id"), lifetime: "until the move has expired", restore: "as-checkpointed" },
  lease: {
    ...alone(RECORD_TABLES.registrars, "source"),
    lifetime: "until its registrar leaves, or its scheduler releases it",
    restore: "as-checkpointed",
  },
} as const satisfies Record<string, RecordKind>;

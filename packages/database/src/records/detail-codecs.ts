/**
 * Converts the details of Patina's own replicated records, such as events and worker removals, to and from the text of
 * one column. There is one codec for each type of details. Any member can write these rows, so no `decode` may throw on
 * malformed text: it returns a default or undefined instead.
 */
import type { AbsenceRecord, Outage } from "@patina/endpoints";
import { z } from "zod";
import { type DetailsCodec, parsedJson } from "./kind.ts";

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

/** Records that a client has deleted rows which a `Drop` lists, so that their host does not rewrite them. */
export interface LateDeletion {
  readonly hashes: readonly string[];
  /** The patterns of the apps that the client may write, if its token is restricted. */
  readonly apps?: readonly string[] | undefined;
}

export const emptyCodec: DetailsCodec<undefined> = { encode: () => "", decode: () => undefined };
export const textCodec: DetailsCodec<string> = { encode: (it) => it, decode: (it) => it };
export const nodesCodec: DetailsCodec<readonly string[]> = {
  encode: (it) => it.join(),
  decode: (it) => (it === "" ? [] : it.split(",")),
};
export const secondsCodec: DetailsCodec<number> = { encode: String, decode: Number };
export const timesCodec: DetailsCodec<readonly number[]> = {
  encode: (it) => it.join(),
  decode: (it) => (it.match(/\d+/g) ?? []).map(Number),
};

/** Says how a node departed. The text is empty once the node has returned. */
export const departureCodec: DetailsCodec<"left" | "dead" | undefined> = {
  encode: (how) => how ?? "",
  decode: (it) => (it === "left" || it === "dead" ? it : undefined),
};

/** Says how long a host has been unreachable, and how far its automatic removal has progressed. */
export const absenceCodec: DetailsCodec<AbsenceRecord> = {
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
export const dropCodec: DetailsCodec<Drop> = {
  encode: (it) => `${it.nodes.join()} ${it.hashes.join("")}`,
  decode: (it) => {
    const [owners = "", hashes = ""] = it.split(" ");
    return { nodes: owners.split(","), hashes: hashes.match(new RegExp(`.{${DROP_HASH_CHARS}}`, "g")) ?? [] };
  },
};

export const lateDeletionCodec: DetailsCodec<LateDeletion> = {
  encode: (it) => JSON.stringify(it),
  decode: (it) => {
    const { hashes, apps } = (parsedJson(it) ?? {}) as Partial<Record<keyof LateDeletion, unknown>>;
    if (!Array.isArray(hashes)) return undefined;
    return { hashes: hashes.map(String), ...(Array.isArray(apps) && { apps: apps.map(String) }) };
  },
};

export const eventCodec: DetailsCodec<EventDetails> = {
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
export const outageCodec: DetailsCodec<Omit<Outage, "key">> = {
  encode: (it) => JSON.stringify(it),
  decode: (it) => outageShape.safeParse(parsedJson(it)).data,
};

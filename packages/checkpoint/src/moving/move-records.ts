/**
 * Reads and writes the records that `patina fleet move-store` leaves in the old and the new object store. They keep
 * agents and commands from using an abandoned store or an incomplete copy.
 *
 *     sealing/moved-1.json, -2.json   in the old store: two copies of the move marker. Every release lists `sealing/`
 *                                     before it uses a store, and earlier releases reject an unknown object there
 *     v1/CLUSTER/moved/1.json, 2.json   in the old store: the marker of a cluster that has moved alone, which the other
 *                                     clusters never look at
 *     moves/begun.json                in the new store: copying has started, and from which store
 *     moves/done.json                 in the new store: the copy is complete, and the old store has its marker
 *
 * The records are not signed or encrypted, because their readers may lack the key. That is safe, because a forged
 * record can only stop a process. No process switches to a URL that it finds in a record.
 */
import { AppError, printable } from "@patina/base";
import { z } from "zod";
import { canonicalBytes } from "../manifest/canonical-json.ts";
import { movedPrefix } from "../manifest/keys.ts";
import { tryParseJsonBytes } from "../manifest/record-text.ts";
import type { ObjectStore, StoredObject } from "../object-store.ts";
import { SEALING } from "../sealing/stored-key-records.ts";

const BEGUN = "moves/begun.json";
const DONE = "moves/done.json";
const URL_LENGTH_MAX = 2000;

const storeUrl = z.string().max(URL_LENGTH_MAX);
const recordSchema = z.object({
  store: storeUrl.optional(),
  /** Replaces `store` if one cluster arrives, so that the new store is not taken for the whole fleet's. */
  only: z.object({ cluster: z.string(), store: storeUrl }).optional(),
});

export interface MoveMarker {
  /** The URL of the new store, or undefined if the marker is damaged. */
  readonly to: string | undefined;
  /** Set if only this cluster has moved. */
  readonly cluster?: string | undefined;
}

function markerKeysOf(cluster: string | undefined): string[] {
  const start = cluster === undefined ? `${SEALING}moved-` : movedPrefix(cluster);
  return [`${start}1.json`, `${start}2.json`];
}

function markerKeysIn(listed: readonly StoredObject[], cluster: string | undefined): string[] {
  return markerKeysOf(cluster).filter((key) => listed.some((it) => it.key === key));
}

/**
 * Returns the marker of `cluster`, or else that of the whole store, or undefined if neither has moved. Pass `sealing`
 * if that folder has already been listed.
 */
export async function readMoveMarker(
  store: ObjectStore,
  cluster?: string,
  sealing?: readonly StoredObject[],
): Promise<MoveMarker | undefined> {
  const own =
    cluster === undefined ? undefined : await markerIn(store, await store.list(movedPrefix(cluster)), cluster);
  return own ?? markerIn(store, sealing ?? (await store.list(SEALING)), undefined);
}

/** Whether the cluster has moved out alone. It reads no object, so it also works on a store opened with its key. */
export async function hasLeft(store: ObjectStore, cluster: string): Promise<boolean> {
  return markerKeysIn(await store.list(movedPrefix(cluster)), cluster).length > 0;
}

async function markerIn(
  store: ObjectStore,
  listed: readonly StoredObject[],
  cluster: string | undefined,
): Promise<MoveMarker | undefined> {
  const markerKeys = markerKeysIn(listed, cluster);
  for (const key of markerKeys) {
    const to = (await readRecord(store, key))?.store;
    if (to !== undefined) return { to, cluster };
  }
  // If markers exist but are all damaged, the store has still moved, to an unknown destination.
  return markerKeys.length === 0 ? undefined : { to: undefined, cluster };
}

/**
 * Writes the move markers of the whole store, or of one cluster. If two moves run at once, the first marker wins, and
 * the other move gets `object-store-moved`.
 */
export async function markMoved(former: ObjectStore, to: string, cluster?: string): Promise<void> {
  for (const key of markerKeysOf(cluster)) {
    await former.putIfAbsent(key, canonicalBytes({ fmt: 1, store: to }));
    const named = (await readRecord(former, key))?.store;
    if (named !== undefined && named !== to) throw movedError(former, { to: named, cluster });
  }
}

export function movedError({ url }: Pick<ObjectStore, "url">, { to, cluster }: MoveMarker): AppError {
  const what = cluster === undefined ? url : `${cluster} in ${url}`;
  const where = to === undefined ? "another store" : printable(to);
  return new AppError("object-store-moved", `${what} is marked as moved to ${where}, so its checkpoints may be old`, {
    hint: `If you have moved it, use the fleet's current directory with --fleet, and run \`${moveCommand(cluster)}\` again or join this host with a new join bundle. If not, somebody else has written the move record: delete ${markerKeysOf(cluster).join(" and ")}.`,
    details: { store: url, ...(to === undefined ? {} : { to }) },
  });
}

function moveCommand(cluster: string | undefined): string {
  return `patina fleet move-store URL${cluster === undefined ? "" : ` --region ${printable(cluster)}`}`;
}

/** The progress of a move into a store. */
export interface IncomingMove {
  readonly state: "none" | "begun" | "done";
  /** The URL of the old store, or undefined if the record that names it is missing or damaged. */
  readonly from: string | undefined;
  /** Set if only this cluster moves. */
  readonly cluster?: string | undefined;
}

export async function readIncomingMove(store: ObjectStore): Promise<IncomingMove> {
  const isBegun = (await store.head(BEGUN)) !== undefined;
  const record = isBegun ? await readRecord(store, BEGUN) : undefined;
  const source = { from: (record?.only ?? record)?.store, cluster: record?.only?.cluster };
  if ((await store.head(DONE)) !== undefined) return { state: "done", ...source };
  return { state: isBegun ? "begun" : "none", ...source };
}

export async function recordIncomingMove(
  store: ObjectStore,
  state: "begun" | "done",
  from: string,
  cluster?: string,
): Promise<void> {
  const source = cluster === undefined ? { store: from } : { only: { cluster, store: from } };
  await store.putIfAbsent(state === "begun" ? BEGUN : DONE, canonicalBytes({ fmt: 1, ...source }));
}

export function unfinishedMoveError(
  { url }: Pick<ObjectStore, "url">,
  { from = "another store", cluster }: IncomingMove,
): AppError {
  return new AppError("store-differs", `${url} is an unfinished copy of ${printable(from)}`, {
    hint: `Finish it with \`${moveCommand(cluster)}\`. If that store is lost, delete ${BEGUN} here to use what has arrived.`,
    details: { store: url },
  });
}

/** Returns undefined if the record is missing or damaged. */
async function readRecord(store: ObjectStore, key: string): Promise<z.infer<typeof recordSchema> | undefined> {
  const bytes = await store.get(key);
  return bytes && recordSchema.safeParse(tryParseJsonBytes(bytes)).data;
}

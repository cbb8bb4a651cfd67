/**
 * Reads and writes the records that `patina fleet move-store` leaves in the old and the new object store. They keep
 * agents and commands from using an abandoned store or an incomplete copy.
 *
 *     sealing/moved-1.json, -2.json   in the old store: two copies of the move marker. Every release lists `sealing/`
 *                                     before it uses a store, and earlier releases reject an unknown object there
 *     moves/begun.json                in the new store: copying has started, and from which store
 *     moves/done.json                 in the new store: the copy is complete, and the old store has its marker
 *
 * The records are not signed or encrypted, because their readers may lack the key. That is safe, because a forged
 * record can only stop a process. No process switches to a URL that it finds in a record.
 */
import { AppError, printable } from "@patina/base";
import { z } from "zod";
import { canonicalBytes } from "../manifest/canonical-json.js";
import { tryParseJsonBytes } from "../manifest/record-text.js";
import type { ObjectStore, StoredObject } from "../object-store.js";
import { SEALING } from "../sealing/stored-key-records.js";

const MARKER_KEYS = [`${SEALING}moved-1.json`, `${SEALING}moved-2.json`] as const;
const BEGUN = "moves/begun.json";
const DONE = "moves/done.json";
const URL_LENGTH_MAX = 2000;

const recordSchema = z.object({ store: z.string().max(URL_LENGTH_MAX) });

export interface MoveMarker {
  /** The URL of the new store, or undefined if the marker is damaged. */
  readonly to: string | undefined;
}

/**
 * Returns undefined if the store has not moved. Pass `listed` if the objects under `sealing/` have already been listed.
 */
export async function readMoveMarker(
  store: ObjectStore,
  listed?: readonly StoredObject[],
): Promise<MoveMarker | undefined> {
  const keys = new Set((listed ?? (await store.list(SEALING))).map(({ key }) => key));
  const markerKeys = MARKER_KEYS.filter((key) => keys.has(key));
  for (const key of markerKeys) {
    const to = await storeNamedIn(store, key);
    if (to !== undefined) return { to };
  }
  // If markers exist but are all damaged, the store has still moved, to an unknown destination.
  return markerKeys.length === 0 ? undefined : { to: undefined };
}

/**
 * Writes the move markers. If two moves run at once, the first marker wins, and the other move gets
 * `object-store-moved`.
 */
export async function markMoved(former: ObjectStore, to: string): Promise<void> {
  for (const key of MARKER_KEYS) {
    await former.putIfAbsent(key, recordOf(to));
    const named = await storeNamedIn(former, key);
    if (named !== undefined && named !== to) throw movedError(former, { to: named });
  }
}

export function movedError({ url }: Pick<ObjectStore, "url">, { to }: MoveMarker): AppError {
  const where = to === undefined ? "another store" : printable(to);
  return new AppError("object-store-moved", `${url} is marked as moved to ${where}, so its checkpoints may be old`, {
    hint: `If you have moved the fleet, use its current directory with --fleet, and run \`patina fleet move-store URL\` again or join this host with a new join bundle. If not, somebody else has written the move record: delete ${MARKER_KEYS.join(" and ")}.`,
    details: { store: url, ...(to === undefined ? {} : { to }) },
  });
}

/** The progress of a move into a store. */
export interface IncomingMove {
  readonly state: "none" | "begun" | "done";
  /** The URL of the old store, or undefined if the record that names it is missing or damaged. */
  readonly from: string | undefined;
}

export async function readIncomingMove(store: ObjectStore): Promise<IncomingMove> {
  const isBegun = (await store.head(BEGUN)) !== undefined;
  const from = isBegun ? await storeNamedIn(store, BEGUN) : undefined;
  if ((await store.head(DONE)) !== undefined) return { state: "done", from };
  return { state: isBegun ? "begun" : "none", from };
}

export async function recordIncomingMove(store: ObjectStore, state: "begun" | "done", from: string): Promise<void> {
  await store.putIfAbsent(state === "begun" ? BEGUN : DONE, recordOf(from));
}

export function unfinishedMoveError(
  { url }: Pick<ObjectStore, "url">,
  { from = "another store" }: IncomingMove,
): AppError {
  return new AppError("store-differs", `${url} is an unfinished copy of ${printable(from)}`, {
    hint: `Finish it with \`patina fleet move-store URL\`. If that store is lost, delete ${BEGUN} here to use what has arrived.`,
    details: { store: url },
  });
}

/** Returns the store URL in a move record, or undefined if the record is missing or damaged. */
async function storeNamedIn(store: ObjectStore, key: string): Promise<string | undefined> {
  const bytes = await store.get(key);
  return bytes && recordSchema.safeParse(tryParseJsonBytes(bytes)).data?.store;
}

function recordOf(store: string): Uint8Array {
  return canonicalBytes({ fmt: 1, store });
}

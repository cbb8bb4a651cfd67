/**
 * What a move of a fleet leaves in its two stores. These records are not sealed, since their readers may lack the key. None needs to be
 * believed: a record can only stop a process, and no process takes a store's URL from one.
 *
 *     sealing/moved-1.json, -2.json   in the former store: the mark, twice. Every release lists `sealing/` before it uses a store, and
 *                                     earlier ones refuse a store with an object there that they do not know
 *     moves/begun.json                in the new store: it is being filled, and from where
 *     moves/done.json                 in the new store: it has everything, and the former one is marked
 */
import { AppError, printable } from "@patina/base";
import { z } from "zod";
import { canonicalBytes } from "../manifest/canonical-json.js";
import { jsonIn } from "../manifest/generation.js";
import type { ObjectStore, StoredObject } from "../object-store.js";
import { SEALING } from "../sealing/store-key.js";

const MARKS = [`${SEALING}moved-1.json`, `${SEALING}moved-2.json`] as const;
const [BEGUN, DONE] = ["moves/begun.json", "moves/done.json"];
const URL_LENGTH_MAX = 2000;

const recordSchema = z.object({ store: z.string().max(URL_LENGTH_MAX) });

export interface MoveMarker {
  /** Undefined if the mark is damaged. */
  readonly to: string | undefined;
}

/** Undefined for a store that has not moved. `listed`: its objects under `sealing/`, if the caller has them. */
export async function markOf(store: ObjectStore, listed?: readonly StoredObject[]): Promise<MoveMarker | undefined> {
  const keys = new Set((listed ?? (await store.list(SEALING))).map(({ key }) => key));
  const marks = MARKS.filter((key) => keys.has(key));
  for (const key of marks) {
    const to = await storeNamedIn(store, key);
    if (to !== undefined) return { to };
  }
  return marks.length === 0 ? undefined : { to: undefined };
}

/** The first mark decides between two moves at once. Throws `object-store-moved` for the loser. */
export async function markMoved(former: ObjectStore, to: string): Promise<void> {
  for (const key of MARKS) {
    await former.putIfAbsent(key, recordOf(to));
    const named = await storeNamedIn(former, key);
    if (named !== undefined && named !== to) throw movedError(former, { to: named });
  }
}

export function movedError({ url }: Pick<ObjectStore, "url">, { to }: MoveMarker): AppError {
  const where = to === undefined ? "another store" : printable(to);
  return new AppError("object-store-moved", `${url} is marked as moved to ${where}, so its checkpoints may be old`, {
    hint: `If you have moved the fleet, use its present directory with --fleet, and run \`patina fleet move-store URL\` again or join this host with a new file. If not, somebody else has written the mark: delete ${MARKS.join(" and ")}.`,
    details: { store: url, ...(to === undefined ? {} : { to }) },
  });
}

export interface Arrival {
  readonly state: "none" | "begun" | "done";
  /** The former store, unless that record is gone or damaged. */
  readonly from: string | undefined;
}

export async function arrivalAt(store: ObjectStore): Promise<Arrival> {
  const isBegun = (await store.head(BEGUN)) !== undefined;
  const from = isBegun ? await storeNamedIn(store, BEGUN) : undefined;
  return { state: (await store.head(DONE)) !== undefined ? "done" : isBegun ? "begun" : "none", from };
}

export async function recordArrival(store: ObjectStore, state: "begun" | "done", from: string): Promise<void> {
  await store.putIfAbsent(state === "begun" ? BEGUN : DONE, recordOf(from));
}

export function unfinishedMove({ url }: Pick<ObjectStore, "url">, { from = "another store" }: Arrival): AppError {
  return new AppError("store-differs", `${url} is an unfinished copy of ${printable(from)}`, {
    hint: `Finish it with \`patina fleet move-store URL\`. If that store is lost, delete ${BEGUN} here to use what has arrived.`,
    details: { store: url },
  });
}

async function storeNamedIn(store: ObjectStore, key: string): Promise<string | undefined> {
  const bytes = await store.get(key);
  return bytes && recordSchema.safeParse(jsonIn(bytes)).data?.store;
}

function recordOf(store: string): Uint8Array {
  return canonicalBytes({ fmt: 1, store });
}

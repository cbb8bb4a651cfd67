/**
 * Notes of agents that wait because the newest state cannot be restored. Such an agent opens no port, so `patina status` and running members
 * hear of it through the store.
 */
import { z } from "zod";
import type { ObjectStore } from "../object-store.js";
import { canonicalBytes } from "./canonical-json.js";
import { waitingKey, waitingPrefix } from "./keys.js";
import { jsonOf, textAt } from "./spare.js";

/** All agents of a cluster share one note for each period. */
export const WAITING_PERIOD_MS = 60_000;
/** A note counts for this many further periods, which allows for a slow try and for the reader's clock. */
const PERIODS_VALID = 2;
const REASON_LENGTH_MAX = 1000;

const waitingSchema = z.object({
  /** The store's newest generation at that time. A later one ends the wait. */
  generation: z.number().int().nonnegative(),
  /** When the agent began the try that failed, by the store's clock. */
  triedAtMs: z.number().int().nonnegative(),
  reason: z.string().max(REASON_LENGTH_MAX),
});

export type Waiting = z.infer<typeof waitingSchema>;

export async function noteWaiting(
  objects: ObjectStore,
  cluster: string,
  waiting: Waiting,
  nowMs: number,
): Promise<void> {
  const record = { fmt: 1, ...waiting, reason: waiting.reason.slice(0, REASON_LENGTH_MAX) };
  const key = waitingKey(cluster, waiting.generation, Math.floor(nowMs / WAITING_PERIOD_MS));
  await objects.putIfAbsent(key, canonicalBytes(record));
}

/** The newest note of the last minutes. */
export async function readWaiting(
  objects: ObjectStore,
  cluster: string,
  { generation, nowMs }: { readonly generation: number; readonly nowMs: number },
): Promise<Waiting | undefined> {
  const after = waitingKey(cluster, generation, Math.floor(nowMs / WAITING_PERIOD_MS) - PERIODS_VALID - 1);
  const newest = (await objects.list(waitingPrefix(cluster, generation), { after, most: 2 * PERIODS_VALID + 1 })).at(
    -1,
  );
  return newest && waitingSchema.safeParse(jsonOf((await textAt(objects, newest.key)) ?? "")).data;
}

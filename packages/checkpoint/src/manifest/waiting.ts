/**
 * An agent without data waits if it cannot restore the cluster's newest state. While it waits it opens no port, so
 * nobody can ask it what is wrong. It therefore writes its reason to the object store once a minute, where `patina
 * status` and running members read it. This file writes and reads those notes.
 */
import { z } from "zod";
import type { ObjectStore } from "../object-store.ts";
import { canonicalBytes } from "./canonical-json.ts";
import { waitingKey, waitingPrefix } from "./keys.ts";
import { tryParseJsonText, readRecordText } from "./record-text.ts";

/** All agents of a cluster share one note for each period. */
export const WAITING_PERIOD_MS = 60_000;
/**
 * A note stays valid for this many further periods, which allows for a slow restore attempt and for clock differences.
 */
const PERIODS_VALID = 2;
const REASON_LENGTH_MAX = 1000;

const waitingSchema = z.object({
  /** A number that rises with each restore by an operator. Such a restore ends the wait, and outdates the note. */
  generation: z.number().int().nonnegative(),
  /** When the agent began the failed restore attempt, by the store's clock. */
  triedAtMs: z.number().int().nonnegative(),
  reason: z.string().max(REASON_LENGTH_MAX),
});

export type Waiting = z.infer<typeof waitingSchema>;

export async function writeWaitingReason(
  objects: ObjectStore,
  cluster: string,
  waiting: Waiting,
  nowMs: number,
): Promise<void> {
  const record = { fmt: 1, ...waiting, reason: waiting.reason.slice(0, REASON_LENGTH_MAX) };
  const key = waitingKey(cluster, waiting.generation, Math.floor(nowMs / WAITING_PERIOD_MS));
  await objects.putIfAbsent(key, canonicalBytes(record));
}

/** Returns the newest note, or undefined if no agent has written one in the last few minutes. */
export async function readWaitingReason(
  objects: ObjectStore,
  cluster: string,
  { generation, nowMs }: { readonly generation: number; readonly nowMs: number },
): Promise<Waiting | undefined> {
  // The listing starts at the oldest valid period. It has room for as many future periods as past ones, in case the
  // writer's clock is ahead.
  const after = waitingKey(cluster, generation, Math.floor(nowMs / WAITING_PERIOD_MS) - PERIODS_VALID - 1);
  const recent = await objects.list(waitingPrefix(cluster, generation), { after, most: 2 * PERIODS_VALID + 1 });
  const newest = recent.at(-1);
  return newest && waitingSchema.safeParse(tryParseJsonText((await readRecordText(objects, newest.key)) ?? "")).data;
}

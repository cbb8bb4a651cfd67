/**
 * Narrows a starting agent's search for checkpoints to those that it can trust. It leaves out checkpoints from a
 * revoked host or a replaced CA, and those with timestamps in the future.
 */
import { authoritiesOf, type ChainSearch, type GenerationRecord, type ObjectStore } from "@patina/checkpoint";
import { GuardedSearch } from "./guarded-search.js";
import { isAnyRunning } from "./running-seeds.js";
import type { StartOptions } from "./start-options.js";

export async function onlyTrusted(
  search: ChainSearch,
  { start, objects, nowMs }: { readonly start: StartOptions; readonly objects: ObjectStore; readonly nowMs: number },
  operatorRestore: GenerationRecord | undefined,
): Promise<GuardedSearch> {
  const { cluster } = start;
  const storeClockBehindMs = Math.max(0, (start.wallMs?.() ?? 0) - nowMs);
  const replacedCas = (await authoritiesOf(objects, cluster)).ended;
  return new GuardedSearch(search, {
    cluster,
    clock: { nowMs, behindMs: storeClockBehindMs },
    ended: replacedCas,
    revoked: [], // Revocations are rows inside the checkpoints, so they become known only during the restore.
    findMembers: async () => isAnyRunning(start.seeds ?? []),
    hasInitialCheckpoint: typeof operatorRestore?.manifestId === "string",
    say: (message) => start.say(message, {}),
  });
}

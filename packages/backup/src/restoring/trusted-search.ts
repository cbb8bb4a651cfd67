/**
 * Narrows a starting agent's search for checkpoints to those that it can trust. It leaves out checkpoints from a
 * revoked host or a replaced CA, and those with timestamps in the future.
 */
import { authoritiesOf, type ChainSearch, type GenerationRecord, type ObjectStore } from "@patina/checkpoint";
import { GuardedSearch } from "./guarded-search.js";
import { isAnyRunning } from "./running-seeds.js";
import type { StartOptions } from "./start-options.js";

/** `nowMs` is the time by the object store's clock. `operatorRestore` records an operator's last restore, if any. */
export async function onlyTrusted(
  search: ChainSearch,
  { start, objects, nowMs }: { readonly start: StartOptions; readonly objects: ObjectStore; readonly nowMs: number },
  operatorRestore: GenerationRecord | undefined,
): Promise<GuardedSearch> {
  const { cluster } = start;
  // A store with a slow clock must not make valid timestamps look as if they were in the future.
  const agentNowMs = start.wallMs?.() ?? 0;
  const storeClockBehindMs = Math.max(0, agentNowMs - nowMs);
  const replacedCas = (await authoritiesOf(objects, cluster)).ended;
  return new GuardedSearch(search, {
    cluster,
    clock: { nowMs, behindMs: storeClockBehindMs },
    ended: replacedCas,
    revoked: [], // Revocations are rows inside the checkpoints, so they become known only during the restore.
    // Untrusted checkpoints are still used if there is no other source of data. Besides other checkpoints, there are
    // two such sources: a running member, and the checkpoint that the operator restored.
    findMembers: async () => isAnyRunning(start.seeds ?? []),
    hasInitialCheckpoint: typeof operatorRestore?.manifestId === "string",
    say: (message) => start.say(message, {}),
  });
}

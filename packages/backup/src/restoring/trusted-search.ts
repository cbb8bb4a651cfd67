/**
 * Sets up a starting agent's search for a checkpoint (a backup) to restore. The search distrusts a checkpoint that is
 * dated in the future, or comes from a revoked host or a replaced CA. This file collects the facts for those checks.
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
    revoked: [], // None are known yet. The search reads revocations from the checkpoints as they are restored.
    // A distrusted checkpoint is better than an empty cluster, so it is skipped only if the data can come from
    // elsewhere: another checkpoint, a running member, or the checkpoint that the operator restored.
    findMembers: async () => isAnyRunning(start.seeds ?? []),
    hasInitialCheckpoint: typeof operatorRestore?.manifestId === "string",
    say: (message) => start.say(message, {}),
  });
}

/**
 * Makes a starting agent's search for checkpoints (backups) avoid untrusted checkpoints. A checkpoint is untrusted if
 * it has timestamps in the future, or comes from a revoked host or a replaced CA. `TrustedChainSearch` applies these
 * rules, and this file collects the facts for them.
 */
import { authoritiesOf, type ChainSearch, type GenerationRecord, type ObjectStore } from "@patina/checkpoint";
import { TrustedChainSearch } from "./guarded-search.js";
import { isAnyRunning } from "./running-seeds.js";
import type { StartOptions } from "./start-options.js";

/** `nowMs` is the time by the object store's clock. `operatorRestore` records an operator's last restore, if any. */
export async function onlyTrusted(
  search: ChainSearch,
  { start, objects, nowMs }: { readonly start: StartOptions; readonly objects: ObjectStore; readonly nowMs: number },
  operatorRestore: GenerationRecord | undefined,
): Promise<TrustedChainSearch> {
  const { cluster } = start;
  // If the store's clock is slow, valid timestamps would seem to lie in the future. The search allows for this lag.
  const agentNowMs = start.wallMs?.() ?? 0;
  const storeClockBehindMs = Math.max(0, agentNowMs - nowMs);
  const replacedCas = (await authoritiesOf(objects, cluster)).ended;
  return new TrustedChainSearch(search, {
    cluster,
    clock: { nowMs, behindMs: storeClockBehindMs },
    ended: replacedCas,
    revoked: [], // Revocations are rows in the checkpoints, so the search learns of them only during the restore.
    // As a last resort, the search returns an untrusted checkpoint, which is better than an empty cluster. The next two
    // options say whether the data has another source: a running member, or the checkpoint that the operator restored.
    findMembers: async () => isAnyRunning(start.seeds ?? []),
    hasInitialCheckpoint: typeof operatorRestore?.manifestId === "string",
    say: (message) => start.say(message, {}),
  });
}

/**
 * Looks for other checkpoints after a restore has refused the newest ones, such as those of a revoked host. The search
 * returns chains, each of which is a full checkpoint and its deltas. Only a chain's last checkpoint must be trusted.
 */
import type { Branches, ChainSearch, Manifest } from "@patina/checkpoint";
import type { RestoreTrust } from "./restore-trust.js";

/** Returns undefined if there is no alternative. Records in `trust` which nodes took refused checkpoints. */
export async function findTrustedAlternatives(
  search: ChainSearch,
  trust: RestoreTrust,
  refused: readonly Manifest[],
): Promise<Branches | undefined> {
  const whyRefused = trust.currentCheck();
  const isRefused = (checkpoint: Manifest): boolean => whyRefused(checkpoint) !== undefined;
  for (const checkpoint of refused) trust.distrustAuthorOf(checkpoint);

  const chains = await search.without((checkpoint) => {
    if (!isRefused(checkpoint)) return false;
    trust.distrustAuthorOf(checkpoint); // The search also reaches older checkpoints, from other nodes.
    return true;
  });
  if (chains === undefined) {
    trust.tolerate(refused); // The caller may have to restore them after all, so its final check must let them pass.
    return undefined;
  }

  // Despite the filter, the search always keeps the checkpoint to which an operator last restored the cluster. An
  // earlier release of Patina may have chosen one that is refused now, so the final check must let it pass too.
  const lastCheckpoints = chains.flatMap((chain) => chain.slice(-1));
  trust.tolerate(lastCheckpoints.filter(isRefused));
  return chains;
}

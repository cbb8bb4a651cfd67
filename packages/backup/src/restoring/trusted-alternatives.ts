/**
 * Looks for other checkpoints after a restore has refused the newest ones, such as those of a revoked host. The search
 * returns chains, each of which is a full checkpoint and its deltas. Only a chain's last checkpoint must be trusted.
 */
import type { Branches, ChainSearch, Manifest } from "@patina/checkpoint";
import type { RestoreTrust } from "./restore-trust.js";

/**
 * Returns undefined if there is no alternative. It also records two things for the later steps of the restore:
 * - `trust.distrustAuthorOf`: when writes are rescued from refused checkpoints, that node's writes are left out.
 * - `trust.tolerate`: when the restored checkpoints are checked once more, these pass although they are untrusted.
 */
export async function findTrustedAlternatives(
  search: ChainSearch,
  trust: RestoreTrust,
  refused: readonly Manifest[],
): Promise<Branches | undefined> {
  const whyRefused = trust.currentCheck();
  const isRefused = (checkpoint: Manifest): boolean => whyRefused(checkpoint) !== undefined;
  for (const checkpoint of refused) trust.distrustAuthorOf(checkpoint);

  // Search again, skipping every checkpoint for which the callback returns true.
  const chains = await search.without((checkpoint) => {
    if (!isRefused(checkpoint)) return false;
    trust.distrustAuthorOf(checkpoint); // The search also reaches older checkpoints, from other nodes.
    return true;
  });
  if (chains === undefined) {
    trust.tolerate(refused); // The caller may have to restore them after all, rather than start with no data.
    return undefined;
  }

  // Despite the filter, the search always keeps the checkpoint to which an operator last restored the cluster. An
  // earlier release of Patina may have chosen one that is refused now, and the restore cannot avoid it.
  const lastCheckpoints = chains.flatMap((chain) => chain.slice(-1));
  trust.tolerate(lastCheckpoints.filter(isRefused));
  return chains;
}

/**
 * Searches the backup again after a restore has refused its first choice of checkpoints. Suppose that the host iad-1
 * was revoked at 12:00, but kept taking checkpoints until 12:30. The second search skips those, and finds the newest
 * checkpoints that are trusted. The result consists of chains, each of which is a full checkpoint and its deltas.
 */
import type { Branches, ChainSearch, Manifest } from "@patina/checkpoint";
import type { RestoreTrust } from "./restore-trust.js";

/**
 * Returns the chains to restore instead of `refused`, or undefined if there are none. Also marks the author of each
 * skipped checkpoint as distrusted, so that the restore rescues none of that host's writes from a refused checkpoint.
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
  const chains = await search.branchesExcludingTips((checkpoint) => {
    if (!isRefused(checkpoint)) return false;
    trust.distrustAuthorOf(checkpoint); // This checkpoint may be older than those in `refused`.
    return true;
  });
  if (chains === undefined) {
    // Rather than start with no data, the caller may now restore the refused checkpoints after all. The caller checks
    // them again after the download, and `tolerate` lets them pass that check.
    trust.tolerate(refused);
    return undefined;
  }

  // The search never skips the checkpoint to which an operator last restored the cluster. If an earlier release of
  // Patina chose that checkpoint, today's rules may refuse it. The restore cannot avoid the checkpoint, so tolerate it.
  const lastCheckpoints = chains.flatMap((chain) => chain.slice(-1));
  trust.tolerate(lastCheckpoints.filter(isRefused));
  return chains;
}

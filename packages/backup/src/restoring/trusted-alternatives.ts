/**
 * Looks for trusted checkpoints after a restore has refused the newest checkpoints, such as those of a revoked host.
 * The result consists of chains. A chain is a full checkpoint and its deltas, and is trusted if its last checkpoint is.
 */
import type { Branches, ChainSearch, Manifest } from "@patina/checkpoint";
import type { RestoreTrust } from "./restore-trust.js";

/**
 * Returns the chains to restore instead of `refused`, or undefined if there are none. Also records two kinds of
 * decision in `trust`:
 *
 * - `distrustAuthorOf`: when the restore later rescues writes from refused checkpoints, it skips this host's writes.
 * - `tolerate`: when the restore finally verifies that all restored checkpoints are trusted, it skips these
 *   checkpoints.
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
    trust.distrustAuthorOf(checkpoint); // This checkpoint may be older than those in `refused`.
    return true;
  });
  if (chains === undefined) {
    // Rather than start with no data, the caller may now restore the refused checkpoints after all.
    trust.tolerate(refused);
    return undefined;
  }

  // The search never skips the checkpoint to which an operator last restored the cluster. If an earlier release of
  // Patina chose that checkpoint, today's rules may refuse it. The restore cannot avoid the checkpoint, so tolerate it.
  const lastCheckpoints = chains.flatMap((chain) => chain.slice(-1));
  trust.tolerate(lastCheckpoints.filter(isRefused));
  return chains;
}

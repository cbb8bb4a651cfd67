/**
 * Looks for other checkpoints after a restore has refused the newest ones, such as those of a revoked host. The search
 * returns chains, each of which is a full checkpoint and its deltas. Only a chain's last checkpoint must be trusted.
 */
import type { Branches, ChainSearch, Manifest } from "@patina/checkpoint";
import type { RestoreTrust } from "./restore-trust.js";

/** Returns undefined if there is no alternative. Its decisions are recorded in `trust`, for the rest of the restore. */
export async function findTrustedAlternatives(
  search: ChainSearch,
  trust: RestoreTrust,
  refused: readonly Manifest[],
): Promise<Branches | undefined> {
  const whyRefused = trust.currentCheck();
  const isRefused = (checkpoint: Manifest): boolean => whyRefused(checkpoint) !== undefined;
  // The restore later rescues other hosts' writes from refused checkpoints. It must leave out their authors' own.
  for (const checkpoint of refused) trust.distrustAuthorOf(checkpoint);

  // Search again, skipping every checkpoint for which the callback returns true.
  const chains = await search.without((checkpoint) => {
    if (!isRefused(checkpoint)) return false;
    trust.distrustAuthorOf(checkpoint); // As above, for an older checkpoint that only this search has come across.
    return true;
  });
  if (chains === undefined) {
    // The caller may now restore the refused checkpoints after all, rather than start with no data. A restore ends by
    // checking its checkpoints' trust once more, and `tolerate` exempts these from that check.
    trust.tolerate(refused);
    return undefined;
  }

  // Despite the filter, the search always keeps the checkpoint to which an operator last restored the cluster. An
  // earlier release of Patina may have chosen one that is refused now. It cannot be avoided, so exempt it too.
  const lastCheckpoints = chains.flatMap((chain) => chain.slice(-1));
  trust.tolerate(lastCheckpoints.filter(isRefused));
  return chains;
}

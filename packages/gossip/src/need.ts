/**
 * Compares two members' version vectors (holdings), which list the transactions (versions) that each has from every
 * writer (origin). Anti-entropy uses the result to decide what to request from a peer, and whether the peer needs
 * anything in return.
 */
import {
  assert,
  type Holding,
  type HoldingLookup,
  type Holdings,
  type OriginId,
  type Ranges,
  versionsBeyond,
} from "@patina/base";
import type { OriginRanges } from "./frame.ts";

/**
 * Returns up to `versionsMax` versions that `theirs` has and `mine` lacks, oldest first. `skip` returns the versions to
 * leave out because they are already buffered, or requested from another peer.
 */
export function versionsToRequest(
  mine: HoldingLookup,
  theirs: Holdings,
  versionsMax: number,
  skip: (origin: OriginId) => Ranges,
): OriginRanges[] {
  assert(versionsMax > 0, "versionsMax is positive");
  const need: OriginRanges[] = [];
  let budget = versionsMax;
  for (const [origin, holding] of theirs) {
    if (budget === 0) break; // The rest waits for the next round.
    const missing = versionsBeyond(holding, mine.get(origin));
    const versions = missing.isEmpty ? missing : missing.subtract(skip(origin)).take(budget);
    if (versions.isEmpty) continue;
    need.push({ origin, versions });
    budget -= versions.size;
  }
  return need;
}

/** Whether `mine` holds any version that `theirs` lacks. */
export function hasVersionsBeyond(mine: Iterable<readonly [OriginId, Holding]>, theirs: HoldingLookup): boolean {
  for (const [origin, holding] of mine) if (!versionsBeyond(holding, theirs.get(origin)).isEmpty) return true;
  return false;
}

/**
 * Decides whether writes that a checkpoint has, and this agent lacks, are really lost. Suppose that iad-2 is cut off by
 * a network partition, but still reaches the object store. The status of the writes in its newest checkpoint is:
 *
 * - `awaited` while iad-2 is still a member and takes checkpoints. The writes will arrive when the partition heals.
 * - `growing` if iad-2 was removed from the cluster, but is still running, and took the checkpoint after its removal.
 *   A restore would revert its newest writes, and would soon be needed again.
 * - `lost` if iad-2 has stopped taking checkpoints, or has taken none since its removal. Only a restore can bring the
 *   writes back, unless iad-2 returns.
 */

export interface MissingWritesFacts {
  /** When the checkpoint was taken. All three times are by the store's clock. */
  readonly takenAtMs: number;
  /** When a check last confirmed that no later checkpoint continues this one. */
  readonly lookedAtMs: number;
  /**
   * Since when the process that took the checkpoint is no longer expected to deliver its writes:
   *
   * - For a removed node, the time of its removal.
   * - For a previous process on this host, this agent's start, by which time that process should have exited.
   * - For another current member, undefined.
   */
  readonly takerEndedAtMs: number | undefined;
}

export type MissingWritesStatus = "awaited" | "growing" | "lost";

/**
 * Running agents take a checkpoint every five minutes even without changes, so an agent has stopped once it has missed
 * two.
 */
const STOPPED_AFTER_MS = 11 * 60_000;

export function classifyMissingWrites({
  takenAtMs,
  lookedAtMs,
  takerEndedAtMs,
}: MissingWritesFacts): MissingWritesStatus {
  const haveCheckpointsStopped = lookedAtMs - takenAtMs > STOPPED_AFTER_MS;
  if (haveCheckpointsStopped) return "lost";
  const isStillMember = takerEndedAtMs === undefined;
  if (isStillMember) return "awaited";
  const isRunningOutsideCluster = takenAtMs > takerEndedAtMs;
  return isRunningOutsideCluster ? "growing" : "lost";
}

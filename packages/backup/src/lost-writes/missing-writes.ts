/**
 * Decides whether writes that a checkpoint has, and this agent lacks, are really lost. Often they are not: the other
 * side of a network partition takes such checkpoints all the time, and gossip delivers the writes when the partition
 * heals. They are lost only if the taker (the agent that took the checkpoint) will never supply them.
 */

export interface MissingWritesFacts {
  /** When the checkpoint was taken. All three times are by the store's clock. */
  readonly takenAtMs: number;
  /** When a check last confirmed that no later checkpoint continues this one. */
  readonly lookedAtMs: number;
  /**
   * Since when the taker counts as gone. For this host that is the agent's start, and for a removed node the time of
   * its removal. It is undefined for another current member.
   */
  readonly takerEndedAtMs: number | undefined;
}

/**
 * - `awaited`: a member took the checkpoint recently, and may still supply its writes.
 * - `growing`: the taker counts as gone, but keeps taking checkpoints. A restore would revert that host's newest
 *   writes, and would soon be needed again.
 * - `lost`: only a restore can bring the writes back, unless the taker returns.
 */
export type MissingWritesStatus = "awaited" | "growing" | "lost";

/**
 * Running agents take a checkpoint every five minutes even without changes, so the taker has stopped once it has missed
 * two.
 */
const STOPPED_AFTER_MS = 11 * 60_000;

export function classifyMissingWrites({
  takenAtMs,
  lookedAtMs,
  takerEndedAtMs,
}: MissingWritesFacts): MissingWritesStatus {
  if (lookedAtMs - takenAtMs > STOPPED_AFTER_MS) return "lost";
  if (takerEndedAtMs === undefined) return "awaited";
  return takenAtMs > takerEndedAtMs ? "growing" : "lost";
}

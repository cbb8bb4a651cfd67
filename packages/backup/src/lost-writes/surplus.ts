/**
 * Decides what a checkpoint means that has writes which this agent lacks. The other side of a partition takes such checkpoints all the
 * time, and gossip brings their writes when the partition heals. They are lost only if their taker will never supply them.
 */

export interface SurplusFacts {
  /** All times are the store's. */
  readonly takenAtMs: number;
  /** When the store was last seen to have no later checkpoint of this branch. */
  readonly lookedAtMs: number;
  /** From when the taker counts as gone: this agent's start if it is this host, or its removal. Undefined for a member. */
  readonly takerEndedAtMs: number | undefined;
}

/**
 * `awaited`: a member has just taken it, and may still supply it.
 * `growing`: its taker counts as gone, but goes on. A restore would put that host's newest writes aside, and would soon be due again.
 * `lost`: only a restore brings its writes back, unless the taker returns.
 */
export type Surplus = "awaited" | "growing" | "lost";

/** A running side takes a checkpoint every five minutes even without changes. It has stopped once it has missed two. */
const STOPPED_AFTER_MS = 11 * 60_000;

export function judgeSurplus({ takenAtMs, lookedAtMs, takerEndedAtMs }: SurplusFacts): Surplus {
  if (lookedAtMs - takenAtMs > STOPPED_AFTER_MS) return "lost";
  if (takerEndedAtMs === undefined) return "awaited";
  return takenAtMs > takerEndedAtMs ? "growing" : "lost";
}

/** Controls everything that is random or depends on time for an agent: the explorer either chooses it or keeps it fixed. */
import { testAgentConfig } from "@patina/replication";
import { type NodeId, type Now, Rng } from "@patina/base";
import { AntiEntropy } from "@patina/gossip";

const HOUR_MS = 3_600_000;
const ROOM = 1 << 20;

/** The explorer itself delays frames and leaves out rounds, so agents need not. */
const GOSSIP = { ...testAgentConfig.gossip, busyFromFrames: Infinity, quietAfterRounds: Infinity };

/**
 * Deletions can be forgotten after a quiet time, and nothing is dropped for lack of room. A scope may change the limits of
 * gossip.
 */
export const exploredConfig = {
  ...testAgentConfig,
  gossip: { ...GOSSIP },
  restPerOriginMs: 0,
  tombstoneTtlMs: 2 * HOUR_MS,
  tombstoneTtlMinMs: 2 * HOUR_MS,
  syncEveryMs: 0,
  laneBytesMax: { control: ROOM, urgent: ROOM, own: ROOM, relayed: ROOM, repair: ROOM },
  peerWindowBytes: ROOM,
};

/**
 * The peer for the next round of anti-entropy. Agents choose on their own while `isChosen` is false, since other tests run in
 * the same process.
 */
export const syncTarget: { node: NodeId | undefined; isChosen: boolean } = { node: undefined, isChosen: false };

/** Lets the explorer choose from now on. Sets these limits of gossip, and resets all others. */
export function beginExploring(limits: Readonly<Record<string, number>> = {}): void {
  syncTarget.isChosen = true;
  Object.assign(exploredConfig.gossip, GOSSIP, limits);
}

export function endExploring(): void {
  syncTarget.isChosen = false;
}

type PickPeer = (this: AntiEntropy, connected: readonly NodeId[], now: Now) => NodeId | undefined;
const pickByChance: PickPeer = Reflect.get(AntiEntropy.prototype, "pickPeer");

AntiEntropy.prototype.pickPeer = function pickPeer(connected: readonly NodeId[], now: Now): NodeId | undefined {
  const { node, isChosen } = syncTarget;
  if (!isChosen) return pickByChance.call(this, connected, now);
  if (node === undefined || !connected.includes(node)) return undefined;
  this.beginRoundWith(node, now);
  return node;
};

/** Always returns the middle, the first item or the given order. */
export class FixedRng extends Rng {
  constructor() {
    super(1);
  }

  override u32(): number {
    return 1;
  }

  override float(): number {
    return 0.5;
  }

  override below(): number {
    return 0;
  }

  override between(low: number): number {
    return low;
  }

  override chance(): boolean {
    return true;
  }

  override pick<T>(items: readonly T[]): T | undefined {
    return items.find((item) => item === syncTarget.node) ?? items[0];
  }

  override shuffle<T>(items: readonly T[]): T[] {
    return [...items];
  }

  override fork(): Rng {
    return this;
  }
}

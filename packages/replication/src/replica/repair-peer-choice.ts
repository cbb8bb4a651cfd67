/**
 * If a host is lost for good before its last writes have spread, other members can be left with rows missing. Such a
 * member repairs itself by copying all rows from one peer after another, and this class chooses the next peer. It
 * prefers a "complete" peer, which lacks no rows itself, because one complete peer can be enough.
 *
 * Many members may need the repair at once. `rank`, this member's position in the order of node ids, makes them choose
 * different peers and times.
 */
import type { NodeId } from "@patina/base";
import type { AgentConfig } from "../config.js";

export class RepairPeerChoice {
  /** The time from which an incomplete peer will do. */
  readonly #incompletePeersFromMs: number;
  /** Rotates the choice, so that an unresponsive peer is not chosen for ever. */
  #choiceCount = 0;

  constructor(config: AgentConfig, rank: number, nowMs: number) {
    // If no peer is complete, members start one after another, so that later ones can copy one that has finished.
    this.#incompletePeersFromMs = nowMs + rank * config.lostWriterRepairEveryMs;
  }

  next(peers: readonly NodeId[], knownComplete: ReadonlySet<NodeId>, rank: number, nowMs: number): NodeId | undefined {
    const completePeers = peers.filter((peer) => knownComplete.has(peer));
    const acceptsIncompletePeers = completePeers.length === 0 && nowMs >= this.#incompletePeersFromMs;
    const candidates = acceptsIncompletePeers ? peers : completePeers;
    if (candidates.length === 0) return undefined;
    const choice = candidates[(rank + this.#choiceCount) % candidates.length];
    this.#choiceCount++;
    return choice;
  }
}

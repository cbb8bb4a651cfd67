/**
 * Chooses the next peer from which to copy rows that are missing here because their writer is gone. A complete peer,
 * which lacks no such rows itself, is preferred, because one of those can be enough.
 *
 * Many members may need this repair at once. `rank`, a member's position in the order of node ids, spreads them out.
 */
import type { NodeId } from "@patina/base";
import type { AgentConfig } from "../config.js";

export class RepairPeerChoice {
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

/**
 * Two replicas can have the same transaction numbers but different rows, for example after a disk was cloned. The
 * remedy is a merge, which pulls all of the peer's rows. This class queues the peers to merge. Merges are costly, so a
 * pause follows each one, and doubles while they bring no new rows: by default 2 s, 4 s and so on, up to ten minutes.
 */
import type { NodeId, Now } from "@patina/base";
import type { AgentConfig } from "../config.js";

export class DifferingPeers {
  readonly #config: AgentConfig;
  readonly #queue = new Set<NodeId>();
  /** How many merges in a row have brought no new rows. */
  #fruitlessMerges = 0;
  #pausedUntilMs = -Infinity;

  constructor(config: AgentConfig) {
    this.#config = config;
  }

  get isEmpty(): boolean {
    return this.#queue.size === 0;
  }

  add(peer: NodeId): void {
    this.#queue.add(peer);
  }

  /** Takes the peer that has waited longest, unless the pause is still running. */
  takeDue(now: Now): NodeId | undefined {
    const [peer] = this.#queue;
    if (peer === undefined || now.monotonicMs < this.#pausedUntilMs) return undefined;
    this.#queue.delete(peer);
    return peer;
  }

  pauseAfterMerge(hasRecoveredRows: boolean, now: Now): void {
    const { mergePauseMinMs, mergePauseMaxMs } = this.#config;
    if (hasRecoveredRows) this.#fruitlessMerges = 0;
    const pauseMs = Math.min(mergePauseMaxMs, mergePauseMinMs * 2 ** this.#fruitlessMerges);
    if (!hasRecoveredRows && pauseMs < mergePauseMaxMs) this.#fruitlessMerges++;
    this.#pausedUntilMs = now.monotonicMs + pauseMs;
  }

  noteEqualRows(peer: NodeId): void {
    const wasQueued = this.#queue.delete(peer);
    if (wasQueued) this.#fruitlessMerges = 0;
  }

  delete(peer: NodeId): void {
    this.#queue.delete(peer);
  }
}

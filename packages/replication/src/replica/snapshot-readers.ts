/**
 * Tracks the peers that are downloading a snapshot of this replica's rows, one request at a time. No tombstones are
 * purged meanwhile, because a purge would force those peers to start again. A peer that stays silent for as long as all
 * its retries would take has abandoned its download.
 */
import type { NodeId, Now } from "@patina/base";
import type { AgentConfig } from "../config.js";

export class SnapshotReaders {
  readonly #config: AgentConfig;
  /** The deadline for each peer's next request. */
  readonly #readUntilMs = new Map<NodeId, number>();

  constructor(config: AgentConfig) {
    this.#config = config;
  }

  get isAnyReading(): boolean {
    return this.#readUntilMs.size > 0;
  }

  onRequest(peer: NodeId, { monotonicMs }: Now): void {
    const { mergeRetriesMax, gossip } = this.#config;
    const allAttemptsMs = (mergeRetriesMax + 1) * gossip.wantTimeoutMs;
    this.#readUntilMs.set(peer, monotonicMs + allAttemptsMs);
  }

  onFinished(peer: NodeId): void {
    this.#readUntilMs.delete(peer);
  }

  forgetExpired(now: Now): void {
    for (const [peer, untilMs] of this.#readUntilMs) if (untilMs <= now.monotonicMs) this.#readUntilMs.delete(peer);
  }
}

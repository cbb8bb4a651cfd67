/**
 * A member that stops responding is removed from its cluster in two stages. This class keeps a stopwatch for each:
 *
 * - Absence starts at the first sign of trouble, which in a small cluster is a suspicion or a closed connection. It is
 *   used to record the member's departure, after which the member no longer counts towards majorities.
 * - Downtime starts when the member is no longer live. After a day, by default, the member is removed (evicted).
 *
 * Only downtime survives a restart of this agent: a member that was down for 20 hours continues from 20 hours.
 * Otherwise, agents that restart every day would never evict anyone. All times are on the monotonic clock.
 */
import type { NodeId, Now } from "@patina/base";

export class Absences {
  readonly absentSince = new Map<NodeId, number>();
  /**
   * The absent nodes that have been marked as departed in the replicated member table. The caller fills this set, so
   * that it marks a node only once per absence. A running node that only this member cannot reach removes the mark, and
   * would otherwise be marked again and again.
   */
  readonly recorded = new Set<NodeId>();
  readonly #downSince = new Map<NodeId, number>();
  /** How long each node had been down when this agent last stopped. */
  readonly #downAtLastStopMs: Map<NodeId, number>;

  constructor(downAtLastStopMs: ReadonlyMap<NodeId, number>) {
    this.#downAtLastStopMs = new Map(downAtLastStopMs);
  }

  /** Undefined if the node is not known to be down. */
  downForMs(node: NodeId, { monotonicMs }: Now): number | undefined {
    const sinceMs = this.#downSince.get(node);
    return sinceMs === undefined ? this.#downAtLastStopMs.get(node) : monotonicMs - sinceMs;
  }

  /** Starts timing the nodes that have gone down, and forgets the nodes that no longer are down. */
  updateDown(down: ReadonlySet<NodeId>, live: Iterable<NodeId>, { monotonicMs }: Now): void {
    // `live` covers a node that was down at this agent's last stop and is back, so that its saved downtime is cleared.
    for (const node of [...live, ...this.#downSince.keys()]) {
      if (down.has(node)) continue;
      this.#downSince.delete(node);
      this.#downAtLastStopMs.delete(node);
    }
    for (const node of down) {
      if (this.#downSince.has(node)) continue;
      const carriedOverMs = this.#downAtLastStopMs.get(node) ?? 0;
      this.#downSince.set(node, monotonicMs - carriedOverMs);
    }
  }

  /** Does the same for the absent nodes. */
  updateAbsent(absent: ReadonlySet<NodeId>, { monotonicMs }: Now): void {
    for (const node of this.absentSince.keys()) {
      if (absent.has(node)) continue;
      this.absentSince.delete(node);
      this.recorded.delete(node);
    }
    for (const node of absent) if (!this.absentSince.has(node)) this.absentSince.set(node, monotonicMs);
  }
}

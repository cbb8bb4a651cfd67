/**
 * Finds members that have provably run since their departure was recorded. A departure record stops a member from
 * counting towards majorities. Only the member itself withdraws the record, and a network partition can begin before it
 * has done so. If the record still counted, two members of four would believe that they are a majority of three, and
 * would consider their replicas current while the other two keep writing.
 */
import type { Hlc, NodeId } from "@patina/base";

export interface DepartedMember {
  readonly node: NodeId;
  /** The timestamp of its departure record. */
  readonly hlc: Hlc;
  /** The latest time at which it is known to have been running, by this agent's monotonic clock. */
  readonly ranAtMs: number | undefined;
  /**
   * The member has left cleanly, or is down while most of the cluster is reachable. Its record is then correct again.
   */
  readonly isGone: boolean;
}

interface Departure {
  readonly hlc: Hlc;
  /** When this agent first saw the record. */
  readonly seenAtMs: number;
  readonly hasReturned: boolean;
}

export class ReturnedMembers {
  #departures: ReadonlyMap<NodeId, Departure> = new Map();

  /** The members that count in majorities despite their departure records. */
  get nodes(): NodeId[] {
    return [...this.#departures].flatMap(([node, { hasReturned }]) => (hasReturned ? node : []));
  }

  /** Must be called in each round of `FreshnessMonitor`, with the members that have a departure record. */
  update(departed: readonly DepartedMember[], nowMs: number): void {
    const next = new Map<NodeId, Departure>();
    for (const { node, hlc, ranAtMs = -Infinity, isGone } of departed) {
      if (isGone) continue;
      const before = this.#departures.get(node);
      // A record with another timestamp is a new departure. The member has returned if it ran after the record was
      // seen.
      const departure = before?.hlc === hlc ? before : { hlc, seenAtMs: nowMs, hasReturned: false };
      next.set(node, { ...departure, hasReturned: departure.hasReturned || ranAtMs >= departure.seenAtMs });
    }
    this.#departures = next;
  }
}

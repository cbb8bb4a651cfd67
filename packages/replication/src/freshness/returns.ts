/**
 * Finds members that have provably run since their departure was recorded. Only the member itself takes that record back, and a network
 * partition can begin before it has done so. If the record still counted, two members of four would take themselves for two of three.
 * They would then call their copy current while the other two keep writing.
 */
import type { Hlc, NodeId } from "@patina/base";

export interface DepartedMember {
  readonly node: NodeId;
  /** The timestamp of its departure record. */
  readonly hlc: Hlc;
  /** The latest time at which it is known to have been running, by this agent's monotonic clock. */
  readonly ranAtMs: number | undefined;
  /** It has said goodbye, or it is down while most of the cluster is reachable. Either makes the record true again. */
  readonly isGone: boolean;
}

interface Departure {
  readonly hlc: Hlc;
  readonly seenAtMs: number;
  readonly hasReturned: boolean;
}

export class Returns {
  #departures: ReadonlyMap<NodeId, Departure> = new Map();

  /** The members that count in majorities despite their departure records. */
  get nodes(): NodeId[] {
    return [...this.#departures].flatMap(([node, { hasReturned }]) => (hasReturned ? node : []));
  }

  /** Call it in each round, with the members that have a departure record. */
  update(departed: readonly DepartedMember[], nowMs: number): void {
    const next = new Map<NodeId, Departure>();
    for (const { node, hlc, ranAtMs = -Infinity, isGone } of departed) {
      if (isGone) continue;
      const before = this.#departures.get(node);
      const known = before?.hlc === hlc ? before : { hlc, seenAtMs: nowMs, hasReturned: false };
      next.set(node, { ...known, hasReturned: known.hasReturned || ranAtMs >= known.seenAtMs });
    }
    this.#departures = next;
  }
}

/**
 * Chooses which member the failure detector probes next. Each member is probed once per cycle, and every cycle has a
 * new random order (SWIM section 4.3). This puts an upper bound on the time to detect a crash, whereas picking each
 * target at random would bound only the average.
 */
import type { NodeId, Rng } from "@patina/base";
import type { Member } from "./member.ts";

export class ProbeOrder {
  readonly #rng: Rng;
  #order: NodeId[] = [];
  #nextIndex = 0;
  #inCycle = new Set<NodeId>();

  constructor(rng: Rng) {
    this.#rng = rng;
  }

  /** Returns the next member to probe among the live members in `present`, or undefined if there are none. */
  next(present: readonly Member[]): Member | undefined {
    if (present.length === 0) return undefined;
    const byNode = new Map(present.map((member) => [member.nodeId, member]));
    this.#admit(present);
    while (this.#nextIndex < this.#order.length) {
      const member = byNode.get(this.#order[this.#nextIndex++] ?? "");
      if (member !== undefined) return member;
    }
    // The cycle is complete. Start another in a new order, and return its first member.
    this.#order = this.#rng.shuffle(present).map(({ nodeId }) => nodeId);
    this.#inCycle = new Set(this.#order);
    this.#nextIndex = 1;
    return byNode.get(this.#order[0] ?? "");
  }

  /** Inserts each new member at a random position in the rest of the cycle, so that not all nodes probe it last. */
  #admit(present: readonly Member[]): void {
    for (const { nodeId } of present) {
      if (this.#inCycle.has(nodeId)) continue;
      this.#inCycle.add(nodeId);
      const remaining = this.#order.length - this.#nextIndex;
      const position = this.#nextIndex + this.#rng.below(remaining + 1);
      this.#order.splice(position, 0, nodeId);
    }
  }
}

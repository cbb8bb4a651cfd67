/**
 * Notices that the checkpoint from which this agent started is wrong, although it could be restored: a copied or isolated agent may have
 * taken it. This agent then has the same versions as the others, but different rows, and nothing would ever correct them.
 */
import type { AgentEvent } from "@patina/agent";
import type { NodeId } from "@patina/base";
import type { Member } from "@patina/membership";

/** One peer alone may be the wrong copy, unless there is no other. */
const PEERS_MIN = 2;

export class BadStart {
  readonly #differing = new Set<NodeId>();
  #isOpen: boolean;

  constructor(isFromCheckpoint: boolean) {
    this.#isOpen = isFromCheckpoint;
  }

  /**
   * True once all peers that were compared differ. The first peer with the same rows proves the checkpoint right. `members`: all
   * others that are known.
   */
  isProvedBy(event: AgentEvent, members: readonly Pick<Member, "state">[]): boolean {
    if (!this.#isOpen) return false;
    if (event.kind === "agreed") this.#isOpen = false;
    if (event.kind !== "divergence") return false;
    this.#differing.add(event.peer);
    const alive = members.filter(({ state }) => state === "alive").length;
    return this.#differing.size >= Math.min(PEERS_MIN, alive);
  }
}

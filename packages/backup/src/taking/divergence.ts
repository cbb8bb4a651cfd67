/**
 * Keeps checkpoints sound while copies differ. If this agent and a peer have the same versions but other rows, one of them is wrong, and
 * nobody knows which. A checkpoint of a wrong copy restores wrong rows, and a delta that one copy adds to a checkpoint of the other cannot
 * be restored at all.
 */
import type { AgentEvent } from "@patina/replication";
import { AppError, type NodeId } from "@patina/base";
import { isFutureDated } from "@patina/checkpoint";
import type { RunningAgent } from "../running-agent.js";
import type { StoreClock } from "../store-clock.js";

export class Divergence {
  readonly #nowMs: () => number;
  readonly #peers = new Set<NodeId>();
  #lastMs = -Infinity;

  /** `nowMs` is the object store's time. */
  constructor(nowMs: () => number) {
    this.#nowMs = nowMs;
  }

  onEvent(event: AgentEvent): void {
    const isGone = event.kind === "member" && (event.member.state === "dead" || event.member.state === "left");
    if (event.kind === "divergence") this.#peers.add(event.peer);
    const isOver =
      (event.kind === "agreed" && this.#peers.delete(event.peer)) ||
      (isGone && this.#peers.delete(event.member.nodeId));
    // These merges change rows without a version, so no delta would have the change.
    const isMerged = event.kind === "restituted" || (event.kind === "merge" && event.reason === "differing");
    if (event.kind === "divergence" || isOver || isMerged) this.#lastMs = this.#nowMs();
  }

  /** Throws `divergence` while a live peer has other rows. */
  refuse(): void {
    const [peer] = this.#peers;
    if (peer === undefined) return;
    throw new AppError("divergence", `no checkpoint is taken: member ${peer} has the same versions but other rows`, {
      hint: "Run `patina verify`, which names the odd copy, and then `patina verify --repair`.",
      details: { peers: [...this.#peers] },
    });
  }

  /** Whether a delta may build on a base of this time. After a divergence, the cluster needs a new base. */
  isSound(baseTakenAtMs: number): boolean {
    // After the clock was set back, no new base would be later than the divergence.
    if (isFutureDated(this.#lastMs, this.#nowMs())) this.#lastMs = this.#nowMs();
    return baseTakenAtMs > this.#lastMs;
  }
}

/** Watches a running agent. */
export function watchDivergence(
  driver: Pick<RunningAgent, "onEvent">,
  clock: Pick<StoreClock, "estimateMs">,
): Divergence {
  const divergence = new Divergence(() => clock.estimateMs());
  driver.onEvent((event) => divergence.onEvent(event));
  return divergence;
}

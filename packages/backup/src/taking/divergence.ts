/**
 * Pauses checkpoints while replicas have diverged, which means that this agent and a peer have the same transactions
 * but different rows. One of the replicas is then wrong, and nobody knows which. A checkpoint of the wrong replica
 * would restore wrong rows, and a delta from one replica on top of the other's checkpoint could not be restored at all.
 * After a divergence, the next checkpoint must be a base (a full checkpoint).
 */
import type { AgentEvent } from "@patina/replication";
import { AppError, isUpFor, type NodeId } from "@patina/base";
import { isFutureDated } from "@patina/checkpoint";
import type { RunningAgent } from "../running-agent.js";
import type { StoreClock } from "../store-clock.js";

export class Divergence {
  readonly #nowMs: () => number;
  /** The peers whose rows currently differ from this agent's. */
  readonly #peers = new Set<NodeId>();
  /** When a divergence last began or ended, or a merge last changed rows. */
  #lastDivergenceMs = -Infinity;

  /** `nowMs` is the object store's time. */
  constructor(nowMs: () => number) {
    this.#nowMs = nowMs;
  }

  onEvent(event: AgentEvent): void {
    if (event.kind === "divergence") this.#onDiverged(event.peer);
    if (event.kind === "agreed") this.#onAgreedOrGone(event.peer);
    if (event.kind === "member" && !isUpFor("presence", event.member.state)) this.#onAgreedOrGone(event.member.nodeId);
    // A replica merges a peer's rows to repair a divergence, or to replace transactions that are lost (`restituted`).
    // Both change rows without a new transaction, so no delta would contain the change.
    const isRepairMerge = event.kind === "merge" && event.reason === "differing";
    if (isRepairMerge || event.kind === "restituted") this.#lastDivergenceMs = this.#nowMs();
  }

  #onDiverged(peer: NodeId): void {
    this.#peers.add(peer);
    this.#lastDivergenceMs = this.#nowMs();
  }

  #onAgreedOrGone(peer: NodeId): void {
    const hadDiverged = this.#peers.delete(peer);
    if (hadDiverged) this.#lastDivergenceMs = this.#nowMs();
  }

  /** Throws `divergence` while a live peer has different rows. */
  refuse(): void {
    const [peer] = this.#peers;
    if (peer === undefined) return;
    throw new AppError(
      "divergence",
      `no checkpoint is taken: member ${peer} has the same versions but different rows`,
      {
        hint: "Run `patina verify`, which names the replica that differs, and then `patina verify --repair`.",
        details: { peers: [...this.#peers] },
      },
    );
  }

  /** Whether a delta may build on a base of this time. After a divergence, the cluster needs a new base. */
  isSound(baseTakenAtMs: number): boolean {
    // If the clock was set back, move the divergence to the present. Otherwise no new base would count as later.
    if (isFutureDated(this.#lastDivergenceMs, this.#nowMs())) this.#lastDivergenceMs = this.#nowMs();
    return baseTakenAtMs > this.#lastDivergenceMs;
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

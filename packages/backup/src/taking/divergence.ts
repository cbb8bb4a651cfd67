/**
 * Pauses checkpoints while replicas have diverged, which means that this agent and a peer have the same transactions
 * but different rows. One of the replicas is then wrong, and nobody knows which. A checkpoint of the wrong replica
 * would restore wrong rows, and a delta from one replica on top of the other's checkpoint could not be restored at all.
 * After a divergence, the next checkpoint must therefore be a base (full), and not a delta (incremental).
 */
import type { AgentEvent } from "@patina/replication";
import { AppError, isUpFor, type NodeId } from "@patina/base";
import { isFutureDated } from "@patina/checkpoint";
import type { RunningAgent } from "../running-agent.ts";
import type { StoreClock } from "../store-clock.ts";

export class Divergence {
  readonly #nowMs: () => number;
  /** The peers whose rows currently differ from this agent's. */
  readonly #divergedPeers = new Set<NodeId>();
  /** When a divergence last began or ended, or rows were last copied from a peer. Deltas need a later base. */
  #needsBaseAfterMs = -Infinity;

  /** `nowMs` is the object store's time. */
  constructor(nowMs: () => number) {
    this.#nowMs = nowMs;
  }

  onEvent(event: AgentEvent): void {
    if (event.kind === "divergence") this.#onDiverged(event.peer);
    if (event.kind === "agreed") this.#onAgreedOrGone(event.peer);
    if (event.kind === "member") {
      const isGone = !isUpFor("presence", event.member.state);
      if (isGone) this.#onAgreedOrGone(event.member.nodeId);
    }
    // In two cases, a replica copies rows directly from a peer. A delta consists of transactions, and the copy creates
    // none, so only a new base can back up those rows.
    const copiedToRepairDivergence = event.kind === "merge" && event.reason === "differing";
    const copiedToReplaceLostTransactions = event.kind === "restituted";
    if (copiedToRepairDivergence || copiedToReplaceLostTransactions) this.#needsBaseAfterMs = this.#nowMs();
  }

  #onDiverged(peer: NodeId): void {
    this.#divergedPeers.add(peer);
    this.#needsBaseAfterMs = this.#nowMs();
  }

  #onAgreedOrGone(peer: NodeId): void {
    const hadDiverged = this.#divergedPeers.delete(peer);
    if (hadDiverged) this.#needsBaseAfterMs = this.#nowMs();
  }

  throwIfDiverged(): void {
    const [peer] = this.#divergedPeers;
    if (peer === undefined) return;
    throw new AppError(
      "divergence",
      `no checkpoint is taken: member ${peer} has the same versions but different rows`,
      {
        hint: "Run `patina verify`, which names the replica that differs, and then `patina verify --repair`.",
        details: { peers: [...this.#divergedPeers] },
      },
    );
  }

  /** False if replicas have diverged, or rows were copied from a peer, since that base was taken. */
  allowsDeltaOnBaseFrom(baseTakenAtMs: number): boolean {
    // If the clock was set back, move the limit to the present. Otherwise no new base would count as later.
    if (isFutureDated(this.#needsBaseAfterMs, this.#nowMs())) this.#needsBaseAfterMs = this.#nowMs();
    return baseTakenAtMs > this.#needsBaseAfterMs;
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

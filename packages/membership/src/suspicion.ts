/**
 * Keeps the timer of each suspected member. A member becomes suspect when another member, its accuser, gets no response
 * to a probe. Unless the suspect refutes this before the deadline, `member-state.ts` declares it dead. Each further
 * accuser confirms the suspicion and shortens the timeout.
 *
 *              ┌── refuted, left, died elsewhere ──► (none)
 *   suspect ───┤
 *              └── deadline ──► heard from since? ──yes──► suspect, from the start
 *                                     └─no──► dead
 *
 * With n of the k expected confirmations, the timeout is (Lifeguard, section IV.B):
 *
 *   T(n) = max(min, max − (max − min) · ln(n + 1) / ln(k + 1))
 *
 * For example, with min = 5 s, max = 30 s and k = 2, it is 30 s at first, 14 s after one confirmation, and then 5 s.
 */
import type { NodeId, Now } from "@patina/base";
import type { MembershipConfig } from "./config.ts";

/**
 * What to do when a timer fires: declare the member `dead`, ignore a `stale` timer, restart the suspicion because the
 * member was heard from (`renewed`), or `wait` for an extended deadline.
 */
export type SuspicionOutcome =
  | { readonly kind: "dead" | "stale" | "renewed" }
  | { readonly kind: "wait"; readonly atMs: number };

interface Suspicion {
  readonly accuser: NodeId;
  /** The further accusers that have confirmed the suspicion. */
  readonly confirmers: Set<NodeId>;
  /** How many confirmations reduce the timeout to `minMs`. With 0, the timeout is `minMs` from the start. */
  confirmationsNeeded: number;
  readonly minMs: number;
  startedMs: number;
  /** When the latest timer is due. A timer for any other time is stale. */
  timerDueMs: number;
}

export class Suspicions {
  readonly #config: MembershipConfig;
  readonly #running = new Map<NodeId, Suspicion>();

  constructor(config: MembershipConfig) {
    this.#config = config;
  }

  suspects(): Iterable<NodeId> {
    return this.#running.keys();
  }

  /** The first accuser of a running suspicion. */
  accuserOf(node: NodeId): NodeId | undefined {
    return this.#running.get(node)?.accuser;
  }

  /**
   * Starts or restarts a suspicion, and returns its deadline on the monotonic clock. The timeout grows with each
   * tenfold increase (decade) of the cluster's size, and by the factor `slowdown` while this host is overloaded.
   */
  start(node: NodeId, accuser: NodeId, clusterSize: number, now: Now, slowdown = 1): number {
    const { suspicionMinMs, suspicionPerDecadeMs, confirmations, confirmationsFrom } = this.#config;
    const suspicion: Suspicion = {
      accuser,
      confirmers: new Set(),
      confirmationsNeeded: clusterSize < confirmationsFrom ? 0 : confirmations,
      minMs: Math.max(suspicionMinMs, suspicionPerDecadeMs * Math.log10(clusterSize)) * slowdown,
      startedMs: now.monotonicMs,
      timerDueMs: 0,
    };
    this.#running.set(node, suspicion);
    return this.#updateDeadline(suspicion);
  }

  lacksConfirmations(node: NodeId): boolean {
    const suspicion = this.#running.get(node);
    return suspicion !== undefined && suspicion.confirmers.size < suspicion.confirmationsNeeded;
  }

  /**
   * Adds a confirmation and returns the new deadline, in which case the caller gossips the accusation. Returns
   * undefined if the accuser is already known or no more confirmations are needed.
   */
  confirm(node: NodeId, accuser: NodeId): number | undefined {
    const suspicion = this.#running.get(node);
    if (suspicion === undefined) return undefined;
    if (accuser === suspicion.accuser || suspicion.confirmers.has(accuser)) return undefined;
    if (!this.lacksConfirmations(node)) return undefined;
    suspicion.confirmers.add(accuser);
    return this.#updateDeadline(suspicion);
  }

  /**
   * Reduces the timeout to the minimum, because another member has already declared the node dead. The timeout still
   * counts from the start of this node's own suspicion. Returns the new deadline, if it has changed.
   */
  useShortestTime(node: NodeId): number | undefined {
    const suspicion = this.#running.get(node);
    if (suspicion === undefined || suspicion.confirmationsNeeded === 0) return undefined;
    suspicion.confirmationsNeeded = 0;
    return this.#updateDeadline(suspicion);
  }

  stop(node: NodeId): void {
    this.#running.delete(node);
  }

  /**
   * Postpones all deadlines after this process has stalled for `lateMs`, because refutations may still be unread. The
   * existing timers find the new deadline when they fire.
   */
  extend(lateMs: number): void {
    for (const suspicion of this.#running.values()) suspicion.startedMs += lateMs;
  }

  /** Handles the timer that was set for `atMs`. `heardMs` is when the member last showed a sign of life. */
  onWake(node: NodeId, atMs: number, heardMs: number, now: Now): SuspicionOutcome {
    const suspicion = this.#running.get(node);
    if (suspicion === undefined || suspicion.timerDueMs !== atMs) return { kind: "stale" };
    if (now.monotonicMs < this.#deadlineMs(suspicion)) return { kind: "wait", atMs: this.#updateDeadline(suspicion) };
    if (heardMs <= suspicion.startedMs) return { kind: "dead" };
    return { kind: "renewed" };
  }

  /** Recomputes the deadline, and records it as the time of the only valid timer. The caller sets that timer. */
  #updateDeadline(suspicion: Suspicion): number {
    suspicion.timerDueMs = this.#deadlineMs(suspicion);
    return suspicion.timerDueMs;
  }

  #deadlineMs({ startedMs, confirmers, confirmationsNeeded, minMs }: Suspicion): number {
    if (confirmationsNeeded === 0) return startedMs + minMs;
    const maxMs = minMs * this.#config.suspicionMaxFactor;
    const shortened = ((maxMs - minMs) * Math.log(confirmers.size + 1)) / Math.log(confirmationsNeeded + 1);
    return startedMs + Math.max(minMs, maxMs - shortened);
  }
}

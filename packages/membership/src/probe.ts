/**
 * Probes a few members in each round to detect failures (SWIM section 3). If a target does not acknowledge a direct
 * ping in time, other members, called helpers, are asked to ping it. A target that has not responded by the end of the
 * round is silent, and `Membership` then suspects it.
 *
 *   idle ──round──► direct ──timeout──► indirect ──next round──► silent
 *                     │ ack, relayed ack, or any other sign of life │
 *                     └──────────────────────┴──────────────────────┴► answered
 *                     this process stalled ──► cancelled, without an outcome
 *
 * As in Lifeguard, a helper that cannot reach the target sends a nack, so a helper that sends nothing suggests that the
 * fault is on this node's side. Targets are judged only when the round's timer fires. As long as pending datagrams are
 * delivered before timers, a member whose ack has already arrived is therefore never suspected.
 */
import type { NodeId, Now, Rng } from "@patina/base";
import type { MembershipConfig } from "./config.ts";
import type { LocalHealth } from "./health.ts";
import type { Member } from "./member.ts";
import type { Outbox } from "./outbox.ts";
import type { Roster } from "./roster.ts";
import { ProbeOrder } from "./probe-order.ts";

interface Pending {
  readonly target: Member;
  readonly startedMs: number;
  /** The helpers that have reported that they cannot reach the target either. */
  readonly nacked: Set<NodeId>;
  /** The members that were asked to probe the target. The list is empty until the direct ping times out. */
  helpers: readonly NodeId[];
  answered: boolean;
}

export class Probe {
  readonly #config: MembershipConfig;
  readonly #roster: Roster;
  readonly #health: LocalHealth;
  readonly #outbox: Outbox;
  readonly #probeOrder: ProbeOrder;
  readonly #rng: Rng;
  /** The probes of the current round, by the sequence number of their ping. */
  readonly #pending = new Map<number, Pending>();
  #hasHeardAnyoneInRound = false;
  /** A whole round has failed, and no member has been heard from since it began. */
  #isCutOff = false;

  constructor(config: MembershipConfig, roster: Roster, health: LocalHealth, outbox: Outbox, rng: Rng) {
    this.#config = config;
    this.#roster = roster;
    this.#health = health;
    this.#outbox = outbox;
    this.#probeOrder = new ProbeOrder(rng.fork());
    this.#rng = rng;
  }

  /** Ends the current round, if there is one, and returns its silent targets. */
  endRound(): Member[] {
    const silent = [...this.#pending.values()].filter(({ answered }) => !answered);
    const hasAnyResponse = this.#hasHeardAnyoneInRound || silent.some(({ nacked }) => nacked.size > 0);
    if (silent.length > 0 && !hasAnyResponse) this.#isCutOff = true;
    this.#hasHeardAnyoneInRound = false;
    this.#pending.clear();
    for (const { target, helpers, nacked } of silent) {
      // Each helper that sent no nack counts against this node's health. A probe without helpers counts once.
      const silentHelpers = helpers.length === 0 ? 1 : helpers.length - nacked.size;
      this.#health.probeFailed(silentHelpers, nacked.size > 0 ? target.nodeId : undefined);
    }
    return silent.map(({ target }) => target);
  }

  /**
   * Begins the next round, and schedules its end. `accuserOf` returns the member that first suspected a node, which the
   * ping to a suspect includes.
   */
  beginRound(now: Now, accuserOf: (node: NodeId) => NodeId | undefined): void {
    // The score is 0 while this node is healthy. A node that may itself be at fault gives its targets more time.
    this.#outbox.scheduleTask("probe", this.#config.probeIntervalMs * (1 + this.#health.score), now);
    const present = this.#roster.aliveOrSuspect();
    for (let left = Math.min(this.#config.probesPerInterval, present.length); left > 0; left--) {
      const target = this.#probeOrder.next(present);
      // `#probeOrder` goes through all members. If it starts over within this round, it may repeat a target.
      if (target !== undefined && this.#pendingOf(target.nodeId) === undefined) this.#ping(target, now, accuserOf);
    }
  }

  #ping(target: Member, now: Now, accuserOf: (node: NodeId) => NodeId | undefined): void {
    const seq = this.#outbox.ping(target.nodeId, target.address, now, accuserOf(target.nodeId));
    const startedMs = now.monotonicMs;
    this.#pending.set(seq, { target, startedMs, nacked: new Set(), helpers: [], answered: false });
    const { directTimeoutMinMs, directTimeoutMaxMs } = this.#config;
    const timeoutMs = this.#roster.get(target.nodeId)?.rtt.timeoutMs(directTimeoutMinMs, directTimeoutMaxMs);
    const atMs = startedMs + (timeoutMs ?? directTimeoutMaxMs) * this.#health.slowdown;
    this.#outbox.setTimer({ kind: "direct", atMs, seq }, now);
  }

  /** Starts the indirect probe when the direct ack is overdue, because other members may still reach the target. */
  askHelpers(seq: number, now: Now): void {
    const pending = this.#pending.get(seq);
    if (pending === undefined || pending.answered) return;
    if (pending.helpers.length > 0) return; // They have been asked already.
    const { nodeId: target, address } = pending.target;
    const helpers = this.#chooseHelpers(target);
    pending.helpers = helpers.map(({ nodeId }) => nodeId);
    for (const helper of helpers) {
      this.#outbox.send(helper.address, [{ kind: "ping-request", seq, target, address }], now);
    }
  }

  /** Picks a few random live members to ping the target. */
  #chooseHelpers(target: NodeId): Member[] {
    const others = this.#roster.aliveOrSuspect().filter(({ nodeId, state }) => state === "alive" && nodeId !== target);
    // Another target that has not answered yet may also be dead, so it is asked only if there are too few others.
    const unanswered = new Set([...this.#pending.values()].flatMap((it) => (it.answered ? [] : [it.target.nodeId])));
    const rank = ({ nodeId }: Member): number => (unanswered.has(nodeId) ? 1 : 0);
    const responsiveFirst = this.#rng.shuffle(others).sort((a, b) => rank(a) - rank(b));
    return responsiveFirst.slice(0, this.#config.helpersMax);
  }

  /** Handles a direct ack. Late and misdirected acks are normal with UDP, and are ignored. */
  onAck(sender: NodeId, seq: number, now: Now): void {
    const pending = this.#pending.get(seq);
    if (pending?.target.nodeId !== sender) return;
    this.#roster.get(sender)?.rtt.sample(now.monotonicMs - pending.startedMs);
    this.#noteAnswer(sender);
  }

  onRelayedAck(target: NodeId, seq: number): void {
    if (this.#pending.get(seq)?.target.nodeId === target) this.#noteAnswer(target);
  }

  onNack(helper: NodeId, seq: number): void {
    const pending = this.#pending.get(seq);
    if (pending?.helpers.includes(helper)) pending.nacked.add(helper);
  }

  /** Marks the node's probe as answered. Any authenticated message from the node is as good as an ack. */
  onSignOfLife(node: NodeId, now: Now): void {
    if (this.#isCutOff) this.#startAfresh(now);
    this.#noteAnswer(node);
  }

  /** The return of a dead member suggests that the partition which isolated this node is over. */
  onMemberReturned(now: Now): void {
    if (this.#health.isIsolated) this.#startAfresh(now);
  }

  /**
   * Forgets the failures of an outage that has ended, and begins a new round. They would otherwise slow the probes for
   * a minute. During a second outage, this node would then declare one member dead while the others still seem alive.
   */
  #startAfresh(now: Now): void {
    this.#isCutOff = false;
    this.#health.forgetFailures();
    this.cancel();
    this.#outbox.scheduleTask("probe", 0, now);
  }

  #noteAnswer(node: NodeId): void {
    this.#hasHeardAnyoneInRound = true;
    const pending = this.#pendingOf(node);
    if (pending === undefined || pending.answered) return;
    pending.answered = true;
    this.#health.probeAnswered();
  }

  /** Abandons the current probes after this process has stalled, because their acks may simply be unread. */
  cancel(): void {
    this.#pending.clear();
  }

  #pendingOf(node: NodeId): Pending | undefined {
    return [...this.#pending.values()].find(({ target }) => target.nodeId === node);
  }
}

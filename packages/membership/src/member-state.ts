/**
 * The SWIM state machine, which decides whether each other member is alive, suspect, dead or has left. Its inputs are
 * the records that members send about themselves and about others (rumours), this node's failed probes, and timers.
 * It stores each change in the member list (the roster), and gossips it. For example:
 *
 * 1. Member B does not respond to this node's probe. This node, the accuser, marks B as suspect and tells B so.
 * 2. Each further accuser confirms the suspicion, which brings its deadline forward.
 * 3. If B is running, it refutes the suspicion by raising the incarnation number in its record, and is alive again.
 * 4. Otherwise B is dead at the deadline, until it refutes that too, or restarts with a higher boot number.
 *
 * A report from another node never makes a live member dead immediately. It counts as one more accusation, with the
 * minimum timeout. Otherwise, the two sides of a network partition would declare each other's members dead as soon as
 * they reconnect.
 */
import type { NodeId, Now } from "@patina/base";
import type { MembershipConfig } from "./config.ts";
import type { FlapDetector } from "./flap-detection.ts";
import type { LocalHealth } from "./health.ts";
import type { Inquiries } from "./inquiries.ts";
import { compareMembers, isGone, type Member } from "./member.ts";
import type { Rumour } from "./message.ts";
import type { Outbox } from "./outbox.ts";
import type { Roster } from "./roster.ts";
import { SelfDefence } from "./self-defence.ts";
import { Suspicions } from "./suspicion.ts";

/** Only a suspect has an accuser. This stands in for it with records in any other state. */
const NO_ACCUSER = undefined;

interface Components {
  readonly config: MembershipConfig;
  readonly roster: Roster;
  readonly health: LocalHealth;
  readonly outbox: Outbox;
  readonly flapDetector: FlapDetector;
  readonly inquiries: Inquiries;
}

export class MemberStateMachine {
  readonly #roster: Roster;
  readonly #health: LocalHealth;
  readonly #outbox: Outbox;
  readonly #flapDetector: FlapDetector;
  readonly #inquiries: Inquiries;
  readonly #suspicions: Suspicions;
  readonly #selfDefence: SelfDefence;

  constructor({ config, roster, health, outbox, flapDetector, inquiries }: Components) {
    this.#roster = roster;
    this.#health = health;
    this.#outbox = outbox;
    this.#flapDetector = flapDetector;
    this.#inquiries = inquiries;
    this.#suspicions = new Suspicions(config);
    this.#selfDefence = new SelfDefence(roster, health, outbox);
  }

  accuserOf(node: NodeId): NodeId | undefined {
    return this.#suspicions.accuserOf(node);
  }

  /**
   * Handles the record that a datagram's sender gives about itself. If this node has a newer record that contradicts
   * it, the sender is told, because it cannot refute a record that it does not know about.
   */
  hearSender(sender: Member, now: Now): void {
    const offer = this.#roster.offer({ kind: "rumour", member: sender }, "first-hand", now);
    if (offer.kind === "applied") this.#followUpChange(sender, offer.previous, NO_ACCUSER, now);
    if (offer.kind === "stale") this.#correctOutdatedSender(sender, now);
  }

  /** Tells a sender that it is considered suspect or gone, or that a later process has started with its node id. */
  #correctOutdatedSender(sender: Member, now: Now): void {
    const recorded = this.#roster.get(sender.nodeId)?.member;
    if (recorded === undefined) return;
    const contradictsSender = recorded.state !== "alive" || recorded.boot > sender.boot;
    if (contradictsSender) this.#outbox.inviteRefutation(sender.nodeId, this.accuserOf(sender.nodeId), now);
  }

  /**
   * Handles a record about another node that `reporter` has passed on. Returns false if it is rejected as implausible.
   */
  hearRumour(rumour: Rumour, reporter: Member, now: Now): boolean {
    const { member, accuser } = rumour;
    if (!this.#roster.isPlausible(member, now)) return false;
    if (member.nodeId === this.#roster.self.nodeId) return this.#selfDefence.hear(member, reporter, now);
    if (member.state === "dead" && this.#suspectInsteadOfDeclaringDead(member, reporter, now)) return true;
    const offer = this.#roster.offer(rumour, "third-party", now);
    if (offer.kind === "applied") this.#followUpChange(member, offer.previous, accuser, now);
    // A known suspicion may come from a new accuser, who thereby confirms it.
    if (offer.kind === "duplicate" && accuser !== undefined) this.#confirm(member.nodeId, accuser, now);
    // A third party says that a dead or departed member is back. Probe that member, or at least ping it.
    if (offer.kind === "unverified" && !this.#inquiries.checkReturn(rumour, reporter.nodeId, now))
      this.#outbox.inviteRefutation(member.nodeId, NO_ACCUSER, now);
    return true;
  }

  /** Revives a member that has responded to a helper. A response of that kind would also have kept it alive. */
  acceptReturn({ member, accuser }: Rumour, now: Now): void {
    this.#applyDecision(member, accuser, now);
  }

  /** Checks the suspects whose last inquiry was inconclusive, or found no room. */
  checkSuspects(now: Now): void {
    for (const node of this.#suspicions.suspects()) this.#inquiries.checkSuspect(node, this.accuserOf(node), now);
  }

  /**
   * Handles a failed probe by this node. It suspects the member, or confirms an existing suspicion, unless the probe is
   * outdated or this node is probably at fault itself.
   */
  accuse(probed: Member, now: Now): void {
    const self = this.#roster.self.nodeId;
    const current = this.#roster.get(probed.nodeId)?.member;
    if (current === undefined || isGone(current)) return;
    if (current.boot !== probed.boot) return; // The member has restarted since the probe began.
    if (current.state === "suspect") {
      // The queue holds one rumour per member, so another accuser's may have replaced this node's before it was sent.
      if (this.#suspicions.lacksConfirmations(current.nodeId)) this.#outbox.queueRumour(current.nodeId, self, now);
      this.#confirm(current.nodeId, self, now);
      return;
    }
    // If the incarnation has changed since the probe began, the member has just shown that it is running.
    if (current.incarnation !== probed.incarnation) return;
    // If many probes are failing, this node is probably the one that is cut off, so it seldom accuses others.
    if (!this.#health.tryRecordAccusation(now.monotonicMs)) return;
    this.#applyDecision({ ...current, state: "suspect" }, self, now);
    this.#outbox.inviteRefutation(current.nodeId, self, now);
  }

  /**
   * Handles a suspicion's timer. The suspect is declared dead, unless the deadline has been extended (`wait`), or the
   * suspect has shown a sign of life, in which case the suspicion starts again (`renewed`).
   */
  onSuspicionWake(node: NodeId, atMs: number, now: Now): void {
    const entry = this.#roster.get(node);
    const accuser = this.accuserOf(node);
    if (entry === undefined || accuser === undefined) return;
    const outcome = this.#suspicions.onWake(node, atMs, entry.heardMs, now);
    switch (outcome.kind) {
      case "stale": // Another timer has replaced this one.
        return;
      case "wait":
        return this.#setSuspicionTimer(node, outcome.atMs, now);
      case "renewed":
        this.#startSuspicion(node, accuser, now);
        return this.#outbox.inviteRefutation(node, accuser, now);
      case "dead":
        this.#applyDecision({ ...entry.member, state: "dead" }, NO_ACCUSER, now);
        return this.#outbox.inviteRefutation(node, NO_ACCUSER, now);
    }
  }

  /** Extends all suspicion timeouts by the time for which this process was stalled. */
  extendSuspicions(lateMs: number): void {
    this.#suspicions.extend(lateMs);
  }

  /** Applies a state that this node has decided on. */
  #applyDecision(member: Member, accuser: NodeId | undefined, now: Now): void {
    const offer = this.#roster.offer({ kind: "rumour", member }, "first-hand", now);
    if (offer.kind === "applied") this.#followUpChange(member, offer.previous, accuser, now);
  }

  /** Follows up a record that the roster has accepted: starts or stops the suspicion, and spreads the news. */
  #followUpChange(member: Member, previous: Member | undefined, accuser: NodeId | undefined, now: Now): void {
    const { nodeId } = member;
    // If the accuser is unknown, the suspect's own id stands in for it, as it does in datagrams.
    if (member.state !== "suspect") this.#suspicions.stop(nodeId);
    else this.#startSuspicion(nodeId, accuser ?? nodeId, now);
    this.#outbox.queueRumour(nodeId, accuser, now);
    if (isVisibleChange(previous, member)) this.#outbox.reportMemberChange(member, previous?.state);
    if (previous?.state === "dead" && !isGone(member)) this.#flapDetector.noteReturn(nodeId, now);
    // This follows the report of a death, so that the member has no moment in which it gets its traffic back.
    this.#inquiries.end(nodeId);
    if (member.state === "suspect") this.#inquiries.checkSuspect(nodeId, accuser, now);
  }

  /** Treats a report that an alive or suspect member has died as an accusation. Returns false for any other record. */
  #suspectInsteadOfDeclaringDead(member: Member, reporter: Member, now: Now): boolean {
    const current = this.#roster.get(member.nodeId)?.member;
    if (current === undefined || isGone(current)) return false;
    const isOutdatedReport = compareMembers(member, current) <= 0;
    if (isOutdatedReport) return false;
    const suspect: Member = { ...member, state: "suspect" };
    const isNewSuspicion = compareMembers(suspect, current) > 0;
    if (isNewSuspicion) this.#applyDecision(suspect, reporter.nodeId, now);
    const atMs = this.#suspicions.useShortestTime(member.nodeId);
    if (atMs !== undefined) this.#setSuspicionTimer(member.nodeId, atMs, now);
    this.#outbox.inviteRefutation(member.nodeId, reporter.nodeId, now);
    return true;
  }

  /** Starts a suspicion timer. An overloaded host uses a longer timeout, because it receives refutations late. */
  #startSuspicion(node: NodeId, accuser: NodeId, now: Now): void {
    const deadlineMs = this.#suspicions.start(node, accuser, this.#roster.clusterSize, now, this.#health.slowdown);
    this.#setSuspicionTimer(node, deadlineMs, now);
  }

  /**
   * Adds an accuser to a suspicion. If that counts as a new confirmation, it brings the timer forward and spreads the
   * news.
   */
  #confirm(node: NodeId, accuser: NodeId, now: Now): void {
    const atMs = this.#suspicions.confirm(node, accuser);
    if (atMs === undefined) return;
    this.#setSuspicionTimer(node, atMs, now);
    this.#outbox.queueRumour(node, accuser, now);
  }

  #setSuspicionTimer(node: NodeId, atMs: number, now: Now): void {
    this.#outbox.setTimer({ kind: "suspicion", atMs, node }, now);
  }
}

/** Whether to report a change outside the protocol. A change of the incarnation alone is not reported. */
function isVisibleChange(previous: Member | undefined, member: Member): boolean {
  if (previous === undefined) return true;
  if (previous.state !== member.state || previous.boot !== member.boot) return true;
  return previous.address !== member.address || previous.meta.api !== member.meta.api;
}

/**
 * The SWIM state machine, which decides whether each other member is alive, suspect, dead or has left. `Membership`
 * feeds it the member records that arrive by gossip (rumours) and this node's own failed probes. To accuse a member
 * means to suspect it and tell it so. A running member refutes the accusation by increasing its incarnation number.
 *
 *                        ┌────────── refuted by itself: higher incarnation ──────────┐
 *                        ▼                                                           │
 *   (unknown) ──────► alive ── found silent, or reported suspect or dead ──► suspect ┤
 *                        │                                                           ├── deadline ──► dead
 *                        └── announces it leaves ──► left                            │               │
 *                        ▲                                                           └── leaves      │
 *                        └─────────────── from itself: higher incarnation or new boot ◄──────────────┘
 *
 * A report from another node never makes a live member dead immediately. It counts as one more accusation, with the
 * minimum timeout. Otherwise, the two sides of a network partition would declare each other's members dead as soon as
 * they reconnect.
 */
import type { NodeId, Now } from "@patina/base";
import type { MembershipConfig } from "./config.js";
import type { FlapDetector } from "./flap-detection.js";
import type { LocalHealth } from "./health.js";
import { compareMembers, isGone, type Member } from "./member.js";
import type { Rumour } from "./message.js";
import type { Outbox } from "./outbox.js";
import type { Roster } from "./roster.js";
import { Suspicions } from "./suspicion.js";

export class MemberStateMachine {
  readonly #roster: Roster;
  readonly #health: LocalHealth;
  readonly #outbox: Outbox;
  readonly #flapDetector: FlapDetector;
  readonly #suspicions: Suspicions;

  constructor(
    config: MembershipConfig,
    roster: Roster,
    health: LocalHealth,
    outbox: Outbox,
    flapDetector: FlapDetector,
  ) {
    this.#roster = roster;
    this.#health = health;
    this.#outbox = outbox;
    this.#flapDetector = flapDetector;
    this.#suspicions = new Suspicions(config);
  }

  accuserOf(node: NodeId): NodeId | undefined {
    return this.#suspicions.accuserOf(node);
  }

  /**
   * Handles the record that a datagram's sender gives about itself. If this node has a newer record that contradicts
   * it, the sender is told, because it cannot refute a record that it does not know about.
   */
  hearSender(sender: Member, now: Now): void {
    // `true` marks the record as first-hand, which lets it revive a member that was declared dead.
    const offer = this.#roster.offer({ kind: "rumour", member: sender }, true, now);
    if (offer.kind === "applied") this.#onApplied(sender, offer.previous, undefined, now);
    if (offer.kind !== "stale") return;
    const recorded = this.#roster.get(sender.nodeId)?.member;
    if (recorded !== undefined && (recorded.state !== "alive" || recorded.boot > sender.boot)) {
      this.#outbox.accuse(sender.nodeId, this.accuserOf(sender.nodeId), now);
    }
  }

  /**
   * Handles a record about another node that `reporter` has passed on. Returns false if it is rejected as implausible.
   */
  hearRumour(rumour: Rumour, reporter: Member, now: Now): boolean {
    const { member, accuser } = rumour;
    if (!this.#roster.isPlausible(member, now)) return false;
    if (member.nodeId === this.#roster.self.nodeId) return this.#hearAboutSelf(member, reporter, now);
    if (member.state === "dead" && this.#hearReportedDeath(member, reporter, now)) return true;
    const offer = this.#roster.offer(rumour, false, now);
    if (offer.kind === "applied") this.#onApplied(member, offer.previous, accuser, now);
    // A known suspicion may come from a new accuser, who thereby confirms it.
    if (offer.kind === "known" && accuser !== undefined) this.#confirm(member.nodeId, accuser, now);
    // A third party says that a dead or departed member is back. Ping that member, so that it can say so itself.
    if (offer.kind === "unverified") this.#outbox.accuse(member.nodeId, undefined, now);
    return true;
  }

  /** Suspects a member that did not respond to this node's probe, or confirms an existing suspicion of it. */
  accuse(silent: Member, now: Now): void {
    const self = this.#roster.self.nodeId;
    const current = this.#roster.get(silent.nodeId)?.member;
    if (current === undefined || isGone(current) || current.boot !== silent.boot) return;
    if (current.state === "suspect") {
      this.#confirm(current.nodeId, self, now);
      return;
    }
    // If the incarnation has changed since the probe began, the member has just shown that it is running.
    if (current.incarnation !== silent.incarnation || !this.#health.mayAccuse(now.monotonicMs)) return;
    this.#install({ ...current, state: "suspect" }, self, now);
    this.#outbox.accuse(current.nodeId, self, now);
  }

  /**
   * Handles a suspicion's timer. The suspect is declared dead, unless the deadline has been extended (`wait`), or the
   * suspect has shown a sign of life, in which case the suspicion starts again (`renewed`).
   */
  onSuspicionWake(node: NodeId, atMs: number, now: Now): void {
    const known = this.#roster.get(node);
    const accuser = this.accuserOf(node);
    if (known === undefined || accuser === undefined) return;
    const outcome = this.#suspicions.onWake(node, atMs, known.heardMs, now);
    if (outcome.kind === "wait") this.#arm(node, outcome.atMs, now);
    if (outcome.kind === "renewed") {
      this.#suspect(node, accuser, now);
      this.#outbox.accuse(node, accuser, now);
    }
    if (outcome.kind !== "dead") return;
    this.#install({ ...known.member, state: "dead" }, undefined, now);
    this.#outbox.accuse(node, undefined, now);
  }

  /** Extends all suspicion timeouts by the time for which this process was stalled. */
  extend(lateMs: number): void {
    this.#suspicions.extend(lateMs);
  }

  /** Applies a state that this node has decided on. */
  #install(member: Member, accuser: NodeId | undefined, now: Now): void {
    const offer = this.#roster.offer({ kind: "rumour", member }, true, now);
    if (offer.kind === "applied") this.#onApplied(member, offer.previous, accuser, now);
  }

  /** Follows up a record that the roster has accepted: starts or stops the suspicion, and spreads the news. */
  #onApplied(member: Member, previous: Member | undefined, accuser: NodeId | undefined, now: Now): void {
    const { nodeId } = member;
    if (member.state !== "suspect") this.#suspicions.stop(nodeId);
    else this.#suspect(nodeId, accuser ?? nodeId, now);
    this.#outbox.spread(nodeId, accuser, now);
    // A change of the incarnation alone is not reported outside the protocol.
    const isNews =
      previous === undefined ||
      previous.state !== member.state ||
      previous.boot !== member.boot ||
      previous.address !== member.address ||
      previous.meta.api !== member.meta.api;
    if (isNews) this.#outbox.member(member, previous?.state);
    if (previous?.state === "dead" && !isGone(member)) this.#flapDetector.noteReturn(nodeId, now);
  }

  /** Treats a report that an alive or suspect member has died as an accusation. Returns false for any other record. */
  #hearReportedDeath(member: Member, reporter: Member, now: Now): boolean {
    const current = this.#roster.get(member.nodeId)?.member;
    if (current === undefined || isGone(current) || compareMembers(member, current) <= 0) return false;
    const suspect: Member = { ...member, state: "suspect" };
    if (compareMembers(suspect, current) > 0) this.#install(suspect, reporter.nodeId, now);
    const atMs = this.#suspicions.useShortestTime(member.nodeId);
    if (atMs !== undefined) this.#arm(member.nodeId, atMs, now);
    this.#outbox.accuse(member.nodeId, reporter.nodeId, now);
    return true;
  }

  /** Handles a rumour about this node, and refutes it if necessary. Returns false if the rumour is implausible. */
  #hearAboutSelf(member: Member, reporter: Member, now: Now): boolean {
    const self = this.#roster.self;
    if (member.boot > self.boot) {
      // The others ignore this process in favour of a later start that is gone, so it must restart with a higher boot
      // number.
      if (isGone(member)) this.#outbox.outlived(member.boot);
      // A later start that is still alive must be a clone of this node, and no record from this process could override
      // it.
      return isGone(member);
    }
    // A record that does not win against this node's own needs no refutation.
    if (compareMembers(member, self) <= 0 || member.boot < self.boot) return true;
    this.#health.worsen();
    this.#roster.refute(member.incarnation);
    this.#outbox.spread(self.nodeId, undefined, now);
    this.#outbox.send(reporter.address, [], now); // The header carries our new record, which refutes the accusation.
    return true;
  }

  /** Starts a suspicion timer. An overloaded host uses a longer timeout, because it receives refutations late. */
  #suspect(node: NodeId, accuser: NodeId, now: Now): void {
    this.#arm(node, this.#suspicions.start(node, accuser, this.#roster.clusterSize, now, this.#health.slowdown), now);
  }

  /**
   * Adds an accuser to a suspicion. If that counts as a new confirmation, it brings the timer forward and spreads the
   * news.
   */
  #confirm(node: NodeId, accuser: NodeId, now: Now): void {
    const atMs = this.#suspicions.confirm(node, accuser);
    if (atMs === undefined) return;
    this.#arm(node, atMs, now);
    this.#outbox.spread(node, accuser, now);
  }

  #arm(node: NodeId, atMs: number, now: Now): void {
    this.#outbox.wake({ kind: "suspicion", atMs, node }, now);
  }
}

/**
 * In the SWIM failure detector, members gossip claims such as "iad-2 is suspect". This file handles a claim about this
 * node itself. Only the node can refute it, by raising the incarnation number in its own record and announcing that.
 *
 * A record's `boot` number grows with each start of the node's process, and takes precedence over the incarnation.
 */
import type { Now } from "@patina/base";
import type { LocalHealth } from "./health.ts";
import { compareMembers, isGone, type Member } from "./member.ts";
import type { Outbox } from "./outbox.ts";
import type { Roster } from "./roster.ts";

export class SelfDefence {
  readonly #roster: Roster;
  readonly #health: LocalHealth;
  readonly #outbox: Outbox;

  constructor(roster: Roster, health: LocalHealth, outbox: Outbox) {
    this.#roster = roster;
    this.#health = health;
    this.#outbox = outbox;
  }

  /** Handles the record of this node that `reporter` has sent. Returns false if it is rejected as implausible. */
  hear(claim: Member, reporter: Member, now: Now): boolean {
    const self = this.#roster.self;
    if (claim.boot > self.boot) {
      // A later start that is still alive must be a clone, and no record from this process could override it.
      if (!isGone(claim)) return false;
      // That start has died or left, so this process's number is too low, as after a start from an old disk with a
      // clock that was set back. The other members ignore this process until it restarts with a higher number.
      this.#outbox.requestRestartAbove(claim.boot);
      return true;
    }
    const overridesOwnRecord = compareMembers(claim, self) > 0;
    if (overridesOwnRecord) this.#refute(claim, reporter, now);
    return true;
  }

  #refute(claim: Member, reporter: Member, now: Now): void {
    this.#health.worsen(); // Being accused suggests that this node responds too slowly.
    this.#roster.refute(claim.incarnation);
    this.#outbox.queueRumour(this.#roster.self.nodeId, undefined, now);
    this.#outbox.send(reporter.address, [], now); // Even an empty datagram has the new record in its header.
  }
}

/**
 * Keeps the replicated member table up to date. If a host goes offline, the other members first record its departure,
 * so that it no longer counts towards majorities, and much later remove (evict) it. About once a second, this class
 * undoes such records about this node, which is evidently running, and writes those that are due about other nodes.
 */
import { type NodeId, type Now, originNode } from "@patina/base";
import type { DatabasePort } from "../ports.js";
import type { Eviction, MembersSeen } from "./eviction.js";
import type { LocalWrites } from "./local-writes.js";
import { OwnMemberRow } from "./own-member-row.js";
import type { ReplicaEffect } from "./replica-effect.js";
import type { StaleDiskCheck } from "./stale-disk-check.js";

export class MemberWrites {
  readonly #database: DatabasePort;
  readonly #writes: LocalWrites;
  readonly #diskCheck: StaleDiskCheck;
  readonly #eviction: Eviction;
  readonly #ownRow: OwnMemberRow;

  constructor(database: DatabasePort, writes: LocalWrites, diskCheck: StaleDiskCheck, eviction: Eviction) {
    this.#database = database;
    this.#writes = writes;
    this.#diskCheck = diskCheck;
    this.#eviction = eviction;
    this.#ownRow = new OwnMemberRow(database, writes);
  }

  /** Throws `store-failed`. */
  onRound(seen: MembersSeen, now: Now): ReplicaEffect[] {
    // After a restart, `mayWrite` is false while peers check that this disk has not been rolled back.
    const effects = this.#diskCheck.mayWrite ? this.#recordOwnReturn(now) : [];
    const recordsAboutOthers = this.#eviction.due(seen, now);
    effects.push(...recordsAboutOthers.flatMap((row) => this.#writes.writeOwn(row, now)));
    this.#eviction.noteWritten(); // Keeps it from recording the same absence twice.
    return effects;
  }

  #recordOwnReturn(now: Now): ReplicaEffect[] {
    const { members, origin } = this.#database;
    const self = originNode(origin);
    return [
      // Take a new writer id (origin), because agents of earlier releases never accept an evicted id again.
      ...(members.isSelfEvicted ? this.#diskCheck.renew("evicted", now) : []),
      ...this.#ownRow.rewriteIfWrong(self, now),
      ...this.#withdrawDeparture(self, now),
    ];
  }

  /** If a departure is recorded for this node, withdraws it by writing one without a cause. */
  #withdrawDeparture(self: NodeId, now: Now): ReplicaEffect[] {
    const { members } = this.#database;
    if (members.departure(self) === undefined) return [];
    return this.#writes.writeOwn(members.departing(self, undefined), now);
  }
}

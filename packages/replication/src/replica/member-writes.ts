/**
 * Writes this node's updates to the replicated member table, about once a second.
 *
 * When a host goes offline, the other members record its departure, and much later remove (evict) it from the table.
 * This class writes such records about other nodes. It also undoes any about this node, which is evidently running.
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

  /** Writes the records that are due. `seen` says which members are live. Throws `store-failed`. */
  onRound(seen: MembersSeen, now: Now): ReplicaEffect[] {
    // After a restart, `mayWrite` is false while peers check that this host has not started from an old disk image.
    const effects = this.#diskCheck.mayWrite ? this.#recordOwnReturn(now) : [];
    const recordsAboutOthers = this.#eviction.collectDueWrites(seen, now);
    effects.push(...recordsAboutOthers.flatMap((row) => this.#writes.tryWriteSystemRow(row, now)));
    // Tell `Eviction` which absences now have a record, so that it does not return those records again.
    this.#eviction.noteWritten();
    return effects;
  }

  /** Undoes an eviction or departure that other members have recorded for this node. */
  #recordOwnReturn(now: Now): ReplicaEffect[] {
    const { members, origin } = this.#database;
    const self = originNode(origin);
    return [
      // An evicted node takes a new writer id (origin), because agents of earlier releases never accept an evicted id.
      ...(members.isSelfEvicted ? this.#diskCheck.takeNewOrigin("evicted", now) : []),
      // Restore this node's row in the member table, if the row is missing or wrong.
      ...this.#ownRow.rewriteIfWrong(self, now),
      ...this.#withdrawDeparture(self, now),
    ];
  }

  /** Clears this node's departure record, if it has one. `departing(self, undefined)` means "has not departed". */
  #withdrawDeparture(self: NodeId, now: Now): ReplicaEffect[] {
    const { members } = this.#database;
    if (members.departure(self) === undefined) return [];
    return this.#writes.tryWriteSystemRow(members.departing(self, undefined), now);
  }
}

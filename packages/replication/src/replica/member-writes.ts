/**
 * Keeps the replicated member table up to date. If a host goes offline, the other members first record its departure,
 * so that it no longer counts towards majorities, and much later remove (evict) it. About once a second, this class:
 *
 * 1. undoes such records about this node, which is evidently running: it adds (enlists) itself again, and withdraws its
 *    departure. This waits until `StaleDiskCheck`, which looks for a rolled-back disk after a restart, allows writes;
 * 2. writes such records about other members, when `Eviction` finds them due.
 */
import { type NodeId, type Now, originNode } from "@patina/base";
import type { DatabasePort } from "../ports.js";
import type { Eviction, MembersSeen } from "./eviction.js";
import type { LocalWrites } from "./local-writes.js";
import type { ReplicaEffect } from "./replica-effect.js";
import type { StaleDiskCheck } from "./stale-disk-check.js";

export class MemberWrites {
  readonly #database: DatabasePort;
  readonly #writes: LocalWrites;
  readonly #diskCheck: StaleDiskCheck;
  readonly #eviction: Eviction;
  /** Whether the last write in `#enlistAgain` was a repair. */
  #hasRepairedRow = false;

  constructor(database: DatabasePort, writes: LocalWrites, diskCheck: StaleDiskCheck, eviction: Eviction) {
    this.#database = database;
    this.#writes = writes;
    this.#diskCheck = diskCheck;
    this.#eviction = eviction;
  }

  /** Throws `store-failed`. */
  onRound(seen: MembersSeen, now: Now): ReplicaEffect[] {
    const effects = this.#diskCheck.mayWrite ? this.#recordOwnReturn(now) : [];
    effects.push(...this.#eviction.due(seen, now).flatMap((row) => this.#writes.writeOwn(row, now)));
    this.#eviction.noteWritten(); // Lets it check which departures are now recorded.
    return effects;
  }

  #recordOwnReturn(now: Now): ReplicaEffect[] {
    const { members, origin } = this.#database;
    const self = originNode(origin);
    return [
      // Take a new writer id (origin), because agents of earlier releases never accept an evicted id again.
      ...(members.isSelfEvicted ? this.#diskCheck.renew("evicted", now) : []),
      ...this.#enlistAgain(self, now),
      ...this.#withdrawDeparture(self, now),
    ];
  }

  /** If a departure is recorded for this node, withdraws it by writing one without a cause. */
  #withdrawDeparture(self: NodeId, now: Now): ReplicaEffect[] {
    const { members } = this.#database;
    if (members.departure(self) === undefined) return [];
    return this.#writes.writeOwn(members.departing(self, undefined), now);
  }

  /** Writes this node's member row again, if the row does not name the node's current database. */
  #enlistAgain(self: NodeId, now: Now): ReplicaEffect[] {
    const { members, held, origin } = this.#database;
    const correctRow = members.enlistment();
    if (correctRow === undefined) return []; // The stored row is already right.

    // A database enlists when it starts, so any write of its own shows that it has done so.
    const hasEnlistedBefore = held.get(origin) !== undefined;
    // Unless the node was evicted, that row must then have lost to another with the same node id, and needs a repair.
    // With a slow clock, for example, the row of the node's previous database has the later timestamp.
    const isRepair = hasEnlistedBefore && !members.isNodeEvicted(self);
    // Repair only once, because two processes with the same node id would overwrite each other's row for ever.
    if (isRepair && this.#hasRepairedRow) return [];

    const effects = this.#writes.writeOwn(correctRow, now);
    const hasWriteSucceeded = members.enlistment() === undefined;
    if (hasWriteSucceeded) this.#hasRepairedRow = isRepair;
    return effects;
  }
}

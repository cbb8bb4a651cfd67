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
  /** Whether this node last wrote its member row because another row for the same node id had won against it. */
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
    this.#eviction.noteWritten();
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
    const { members } = this.#database;
    // Repair only once, because two processes with the same node id would overwrite each other's row for ever.
    const isRepair = this.#wouldOverwriteRival(self);
    if (isRepair && this.#hasRepairedRow) return [];
    const row = members.enlistment(); // Undefined if the stored row is already right.
    if (row === undefined) return [];
    const effects = this.#writes.writeOwn(row, now);
    const hasTakenEffect = members.enlistment() === undefined;
    if (hasTakenEffect) this.#hasRepairedRow = isRepair;
    return effects;
  }

  /**
   * Whether enlisting would overwrite a row that has won against this database's own. With a slow clock, for example,
   * the row of the node's previous database has the later timestamp.
   */
  #wouldOverwriteRival(self: NodeId): boolean {
    const { members, origin } = this.#database;
    if (members.isNodeEvicted(self)) return false;
    // A database enlists when it starts, so any write of its own shows that it has done so.
    const hasEnlistedBefore = this.#database.held.get(origin) !== undefined;
    return hasEnlistedBefore;
  }
}

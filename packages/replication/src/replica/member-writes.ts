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

  /**
   * Writes this node's member row again if it is not in effect. Besides an eviction, the cause can be a slow clock,
   * which made the row lose against that of the node's previous database. That case is repaired only once, because two
   * processes with the same node id would otherwise overwrite each other's row for ever.
   */
  #enlistAgain(self: NodeId, now: Now): ReplicaEffect[] {
    const { members, origin } = this.#database;
    // A database enlists when it starts. So if it has written anything, and the node was not evicted, the only reason
    // to enlist again is that another row has won by having a later timestamp.
    const wouldOverwriteRival = !members.isNodeEvicted(self) && this.#database.held.get(origin) !== undefined;
    if (wouldOverwriteRival && this.#hasRepairedRow) return [];
    // `enlistment` returns the row to write, or undefined if the row is already in effect.
    const row = members.enlistment();
    if (row === undefined) return [];
    const effects = this.#writes.writeOwn(row, now);
    const hasTakenEffect = members.enlistment() === undefined;
    if (hasTakenEffect) this.#hasRepairedRow = wouldOverwriteRival;
    return effects;
  }
}

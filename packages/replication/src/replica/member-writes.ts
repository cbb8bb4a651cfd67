/**
 * Keeps the replicated member table up to date, once per anti-entropy round. If other members have recorded this node
 * as departed or evicted, it withdraws the departure or enlists (adds itself to the table) again. It also writes the
 * departures and evictions of other members that `Eviction` finds due.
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
  /** Whether the last enlistment used up the one repair that `#enlistAgain` allows. */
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
    // If the node was not evicted and its origin has already written, a row that is not in effect must have lost.
    const isRepair = !members.isNodeEvicted(self) && this.#database.held.get(origin) !== undefined;
    if (isRepair && this.#hasRepairedRow) return [];
    // `enlistment` returns the row to write, or undefined if the row is already in effect.
    const row = members.enlistment();
    if (row === undefined) return [];
    const effects = this.#writes.writeOwn(row, now);
    const hasTakenEffect = members.enlistment() === undefined;
    if (hasTakenEffect) this.#hasRepairedRow = isRepair;
    return effects;
  }
}

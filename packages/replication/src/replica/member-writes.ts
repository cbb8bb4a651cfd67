/**
 * Rows of the members' table that the agent writes by itself: the return of this node, and departures and evictions
 * of others.
 */
import { type NodeId, type Now, originNode } from "@patina/base";
import type { StorePort } from "../ports.js";
import type { Eviction, MembersSeen } from "./eviction.js";
import type { LocalWrites } from "./local-writes.js";
import type { ReplicaEffect } from "./replica-effect.js";
import type { StaleDiskCheck } from "./stale-disk-check.js";

export class MemberWrites {
  readonly #store: StorePort;
  readonly #writes: LocalWrites;
  readonly #diskCheck: StaleDiskCheck;
  readonly #eviction: Eviction;
  #hasEnlistedAgain = false;

  constructor(store: StorePort, writes: LocalWrites, diskCheck: StaleDiskCheck, eviction: Eviction) {
    this.#store = store;
    this.#writes = writes;
    this.#diskCheck = diskCheck;
    this.#eviction = eviction;
  }

  /** Throws `store-failed`. */
  onRound(seen: MembersSeen, now: Now): ReplicaEffect[] {
    const effects = this.#diskCheck.mayWrite ? this.#return(now) : [];
    effects.push(...this.#eviction.due(seen, now).flatMap((row) => this.#writes.writeOwn(row, now)));
    this.#eviction.noteWritten();
    return effects;
  }

  #return(now: Now): ReplicaEffect[] {
    const { members, origin } = this.#store;
    const self = originNode(origin);
    return [
      // Earlier releases never accept an evicted id again.
      ...(members.isSelfEvicted ? this.#diskCheck.renew("evicted", now) : []),
      ...this.#enlistAgain(self, now),
      ...this.#writes.writeOwn(members.departure(self) && members.departing(self, undefined), now),
    ];
  }

  /**
   * An enlistment can also lose to the row of this node's previous database, if the clock was behind. That is repaired only
   * once, or two processes with one node id would overwrite the row in turn for ever.
   */
  #enlistAgain(self: NodeId, now: Now): ReplicaEffect[] {
    const { members, origin } = this.#store;
    const isRepair = !members.isNodeEvicted(self) && this.#store.held.get(origin) !== undefined;
    if (isRepair && this.#hasEnlistedAgain) return [];
    const row = members.enlistment();
    const written = this.#writes.writeOwn(row, now);
    if (row !== undefined && members.enlistment() === undefined) this.#hasEnlistedAgain = isRepair;
    return written;
  }
}

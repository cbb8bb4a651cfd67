/**
 * Commits clients' writes and this node's updates to the member table, and pushes the resulting changes to the other
 * members.
 *
 * After a restart, writes wait for the `StaleDiskCheck`, in three stages:
 *
 * 1. The check is running. Clients' writes are deferred.
 * 2. The check has passed (`mayWrite`). The deferred writes are committed in groups, and new writes queue behind them.
 * 3. No deferred write is left (`defersWrites` is false). Writes are committed at once.
 */
import { asAppError, type NodeId, type Now, originNode, type RowWrite, safeWallMsOf } from "@patina/base";
import type { DatabasePort } from "../ports.ts";
import type { TicketedWrite } from "../protocol.ts";
import type { Eviction, MembersSeen } from "./eviction.ts";
import { catchDatabaseErrors, databaseErrorEffects, event, type ReplicaEffect } from "./replica-effect.ts";
import type { OwnChange, Spread } from "./spread.ts";
import type { StaleDiskCheck } from "./stale-disk-check.ts";

/** The ticket of a write for which no client is waiting. */
const NO_TICKET = -1;

export class LocalWrites {
  readonly #database: DatabasePort;
  readonly #diskCheck: StaleDiskCheck;
  readonly #spread: Spread;
  readonly #eviction: Eviction;
  /** Whether this node's row in the member table was last written because it had lost a conflict. */
  #wasLastWriteForConflict = false;

  constructor(database: DatabasePort, diskCheck: StaleDiskCheck, spread: Spread, eviction: Eviction) {
    this.#database = database;
    this.#diskCheck = diskCheck;
    this.#spread = spread;
    this.#eviction = eviction;
  }

  /** Commits clients' writes, or defers them. */
  write(writes: readonly TicketedWrite[], now: Now): ReplicaEffect[] {
    if (!this.#diskCheck.defersWrites) return this.#commit(writes, now);
    this.#diskCheck.defer(writes);
    return [];
  }

  /**
   * Commits a row of the agent's own, such as an entry of the member table. Until the disk check has passed, the row is
   * dropped rather than deferred, because the agent tries again if it still needs the row.
   */
  tryWriteSystemRow(row: RowWrite | undefined, now: Now): ReplicaEffect[] {
    if (row === undefined || !this.#diskCheck.mayWrite) return [];
    const commitEffects = this.#commit([{ ticket: NO_TICKET, write: { kind: "rows", rows: [row] } }], now);
    return commitEffects.filter(({ kind }) => kind !== "outcome");
  }

  /**
   * Tries to finish the disk check and, if the check has passed, commits the next group of deferred writes. `members`
   * are the peers that must confirm that the disk is current.
   */
  tryCommitDeferred(members: readonly NodeId[], now: Now): ReplicaEffect[] {
    const hadPassedBefore = this.#diskCheck.mayWrite;
    return catchDatabaseErrors(() => {
      const checkEffects = this.#diskCheck.allowWritesIfWaitOver(members, now);
      if (!this.#diskCheck.mayWrite) return checkEffects;
      // If the check has only just passed, the first write adds this node to the member table.
      const enlistmentEffects = hadPassedBefore ? [] : this.tryWriteSystemRow(this.#database.members.enlistment(), now);
      // If more groups are waiting after this one, the `apply` timer has `tryCommitDeferred` called again.
      const writes = this.#diskCheck.takeDeferred();
      const commitEffects = writes === undefined ? [] : this.#commit(writes, now);
      const wakeForNextGroup = this.#diskCheck.defersWrites
        ? [{ kind: "wake", afterMs: 0, timer: { kind: "apply" } } as const]
        : [];
      return [...checkEffects, ...enlistmentEffects, ...commitEffects, ...wakeForNextGroup];
    });
  }

  /** Commits all writes in one transaction, acknowledges them when they are durable, and pushes them at once. */
  #commit(writes: readonly TicketedWrite[], now: Now): ReplicaEffect[] {
    let outcomes;
    try {
      outcomes = this.#database.commit(
        writes.map(({ write }) => write),
        safeWallMsOf(now),
      );
    } catch (thrown) {
      const error = asAppError(thrown, "store-failed");
      const refused = writes.map(({ ticket }) => ({ kind: "outcome", ticket, outcome: { ok: false, error } }) as const);
      return [...refused, ...databaseErrorEffects(error)];
    }
    const effects: ReplicaEffect[] = [];
    const changes: OwnChange[] = [];
    // The database returns one outcome per write, in the same order.
    outcomes.forEach((outcome, i) => {
      effects.push({ kind: "outcome", ticket: writes[i]?.ticket ?? NO_TICKET, outcome });
      if (!outcome.ok || outcome.change === undefined) return;
      changes.push({ change: outcome.change, rows: outcome.rows });
      effects.push(event({ kind: "changed", source: "local", rows: outcome.rows }));
    });
    return [...effects, ...this.#spread.pushOwn(changes, now)];
  }

  // The member table.

  /** Writes departures, evictions and this node's return. Call it about once a second. Throws `store-failed`. */
  updateMemberTable(seen: MembersSeen, now: Now): ReplicaEffect[] {
    const effects = this.#diskCheck.mayWrite ? this.#recordOwnReturn(now) : [];
    const recordsAboutOthers = this.#eviction.collectDueWrites(seen, now);
    effects.push(...recordsAboutOthers.flatMap((row) => this.tryWriteSystemRow(row, now)));
    this.#eviction.noteWritten();
    return effects;
  }

  /** Undoes an eviction or departure that other members have recorded for this node. */
  #recordOwnReturn(now: Now): ReplicaEffect[] {
    const { members, origin } = this.#database;
    const self = originNode(origin);
    return [
      // An evicted node takes a new origin, because agents of earlier releases never accept an evicted id.
      ...(members.isSelfEvicted ? this.#diskCheck.takeNewOrigin("evicted", now) : []),
      ...this.#rewriteOwnRowIfWrong(self, now),
      ...this.#withdrawDeparture(self, now),
    ];
  }

  /**
   * This node's row names its database's origin, and can be wrong in two ways:
   *
   * - The database has taken a new id, or the other members have evicted the node. The row is then simply written.
   * - The row has lost a last-writer-wins conflict. With a slow clock, for example, the row of the node's previous
   *   database has the later timestamp. The row is then rewritten once. If it loses again, it is left alone, because
   *   two processes with the same node id would overwrite each other for ever.
   */
  #rewriteOwnRowIfWrong(self: NodeId, now: Now): ReplicaEffect[] {
    const { members } = this.#database;
    const correction = members.enlistment();
    if (correction === undefined) return [];
    const isConflict = !this.#isNewId() && !members.isNodeEvicted(self);
    if (isConflict && this.#wasLastWriteForConflict) return [];

    const effects = this.tryWriteSystemRow(correction, now);
    const hasWriteSucceeded = members.enlistment() === undefined;
    if (hasWriteSucceeded) this.#wasLastWriteForConflict = isConflict;
    return effects;
  }

  /** A database writes the row when it starts, so an id counts as new only if it has no transactions at all. */
  #isNewId(): boolean {
    const { held, origin } = this.#database;
    return held.get(origin) === undefined;
  }

  #withdrawDeparture(self: NodeId, now: Now): ReplicaEffect[] {
    const { members } = this.#database;
    if (members.departure(self) === undefined) return [];
    return this.tryWriteSystemRow(members.departing(self, undefined), now);
  }
}

/**
 * Commits this node's writes, and pushes the resulting changes to the other members.
 *
 * After a restart, the disk may be an old copy, which would reuse transaction numbers. The node therefore first checks
 * its disk against its peers, and goes through three stages:
 *
 * 1. The check is running. Clients' writes are deferred.
 * 2. The check has passed (`mayWrite`). The deferred writes are committed in groups, and new writes queue behind them.
 * 3. No deferred write is left (`defersWrites` is false). Writes are committed at once.
 */
import { asAppError, type NodeId, type Now, type RowWrite, safeWallMsOf } from "@patina/base";
import type { DatabasePort } from "../ports.js";
import type { TicketedWrite } from "../protocol.js";
import type { StaleDiskCheck } from "./stale-disk-check.js";
import { event, catchDatabaseErrors, type ReplicaEffect, databaseErrorEffects } from "./replica-effect.js";
import type { OwnChange, Spread } from "./spread.js";

/** The ticket of a write for which no client is waiting. Tickets match writes to their outcomes. */
const NO_TICKET = -1;

export class LocalWrites {
  readonly #database: DatabasePort;
  readonly #diskCheck: StaleDiskCheck;
  readonly #spread: Spread;

  constructor(database: DatabasePort, diskCheck: StaleDiskCheck, spread: Spread) {
    this.#database = database;
    this.#diskCheck = diskCheck;
    this.#spread = spread;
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
}

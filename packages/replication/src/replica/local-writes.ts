/**
 * Commits this node's writes, and hands the resulting changes to `Spread`, which pushes them to the other members.
 * Writes come from clients, or from the agent itself when it updates the member table. After a restart, they are
 * deferred until `StaleDiskCheck` has made sure that the database cannot reuse a transaction number.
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

  write(writes: readonly TicketedWrite[], now: Now): ReplicaEffect[] {
    // The check stays pending, even after it has passed, until all deferred writes are committed. A new write therefore
    // never overtakes them.
    if (!this.#diskCheck.isPending) return this.#commit(writes, now);
    this.#diskCheck.defer(writes);
    return [];
  }

  /**
   * Writes a row on the agent's own behalf. It does nothing if `row` is undefined or writes are not yet allowed. No
   * client waits for the result, and the agent tries again if it still needs to.
   */
  writeOwn(row: RowWrite | undefined, now: Now): ReplicaEffect[] {
    if (row === undefined || !this.#diskCheck.mayWrite) return [];
    const commitEffects = this.#commit([{ ticket: NO_TICKET, write: { kind: "rows", rows: [row] } }], now);
    return commitEffects.filter(({ kind }) => kind !== "outcome");
  }

  /**
   * Tries to finish the disk check, and then works off the deferred writes. `members` are the peers that have to
   * confirm the database.
   */
  release(members: readonly NodeId[], now: Now): ReplicaEffect[] {
    const hadPassedBefore = this.#diskCheck.mayWrite;
    return catchDatabaseErrors(() => {
      const checkEffects = this.#diskCheck.decide(members, now);
      if (!this.#diskCheck.mayWrite) return checkEffects;
      // If the check has only just passed, the first write adds this node to the member table.
      const enlistmentEffects = hadPassedBefore ? [] : this.writeOwn(this.#database.members.enlistment(), now);
      // Commit one group of deferred writes. If more are waiting, a timer leads to the next call.
      const writes = this.#diskCheck.takeDeferred();
      const commitEffects = writes === undefined ? [] : this.#commit(writes, now);
      const wakeForNextGroup = this.#diskCheck.isPending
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

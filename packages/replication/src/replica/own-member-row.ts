/**
 * Keeps this node's row in the replicated member table correct. The row names the id (origin) under which the node's
 * database writes, and can be wrong in two ways:
 *
 * - The database has taken a new id, or the other members have evicted the node. The row is then simply written.
 * - The row has lost a last-writer-wins conflict. With a slow clock, for example, the row of the node's previous
 *   database has the later timestamp. The row is then rewritten once. If it loses again, it is left alone, because two
 *   processes with the same node id would overwrite each other for ever.
 */
import type { NodeId, Now } from "@patina/base";
import type { DatabasePort } from "../ports.js";
import type { LocalWrites } from "./local-writes.js";
import type { ReplicaEffect } from "./replica-effect.js";

export class OwnMemberRow {
  readonly #database: DatabasePort;
  readonly #writes: LocalWrites;
  #wasLastWriteForConflict = false;

  constructor(database: DatabasePort, writes: LocalWrites) {
    this.#database = database;
    this.#writes = writes;
  }

  rewriteIfWrong(self: NodeId, now: Now): ReplicaEffect[] {
    const { members } = this.#database;
    const correction = members.enlistment(); // Undefined if the stored row is right.
    if (correction === undefined) return [];
    const isConflict = !this.#isNewId() && !members.isNodeEvicted(self);
    if (isConflict && this.#wasLastWriteForConflict) return [];

    const effects = this.#writes.tryWriteSystemRow(correction, now);
    const hasWriteSucceeded = members.enlistment() === undefined;
    if (hasWriteSucceeded) this.#wasLastWriteForConflict = isConflict;
    return effects;
  }

  /** A database writes the row when it starts, so an id counts as new only if it has no transactions at all. */
  #isNewId(): boolean {
    const { held: transactionsById, origin } = this.#database;
    return transactionsById.get(origin) === undefined;
  }
}

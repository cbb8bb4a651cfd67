/**
 * Runs one local write inside an open transaction. It finds the rows that the write really changes (the _pending_
 * rows), checks them, and stores them under a new version (sequence number). For example, an UPDATE that matches three
 * rows but alters only one is replicated as a change with that one row.
 */
import type { Write, WriteOutcome } from "@patina/base";
import type { Database } from "@patina/sqlite";
import { changedRow, type PendingRow } from "../rows/pending-row.js";
import type { TableRows } from "../rows/rows.js";
import type { DatabaseLimits } from "../sqlite/limits.js";
import { authorizeRow, type RowRules } from "./authorize-row.js";
import type { CapturedWrites } from "./captured-writes.js";
import type { HandoffWrites } from "./handoff-writes.js";
import { versionTag } from "./object.js";
import type { ObjectWrites } from "./object-writes.js";
import { assertAppsAllowed } from "./row-permissions.js";
import { checkLimits, collectWithinLimits } from "./size-limits.js";
import { VersionWriter, type VersionWriterParts } from "./version-writer.js";
import type { WriteCounter } from "./write-counter.js";

export interface WriteRunnerParts extends VersionWriterParts, RowRules {
  /** Finds the pending rows of SQL statements. */
  readonly statements: CapturedWrites;
  /** Does the same for changes of a row's owner. */
  readonly handoffs: HandoffWrites;
  /** Does the same for objects, which are whole rows given as column names and values. */
  readonly objects: ObjectWrites;
  /** Limits the cost of SQL statements. */
  readonly counter: WriteCounter;
  readonly limits: DatabaseLimits;
}

type Tables = ReadonlyMap<string, TableRows>;
type ObjectsWrite = Extract<Write, { kind: "rows" }>;

export class WriteRunner {
  readonly #parts: WriteRunnerParts;
  readonly #versionWriter: VersionWriter;

  constructor(parts: WriteRunnerParts) {
    this.#parts = parts;
    this.#versionWriter = new VersionWriter(parts);
  }

  run(db: Database, tables: Tables, write: Write, wallMs: number): WriteOutcome {
    const { statements, counter, handoffs, limits } = this.#parts;
    if (write.kind === "statements") {
      // Only a write with a deadline (`isLate`) has its cost counted and limited.
      const { isLate } = write;
      const budget = isLate === undefined ? undefined : { isLate, counter };
      const { pending, rowsAffected } = statements.run(write.statements, budget);
      return this.#checkAndStore(db, pending, rowsAffected, wallMs);
    }
    if (write.kind === "handoffs") {
      const pending = collectWithinLimits(handoffs.prepareRows(db, write.handoffs, tables), limits);
      return this.#checkAndStore(db, pending, [pending.length], wallMs);
    }
    return this.#writeObjects(db, tables, write, wallMs);
  }

  #writeObjects(db: Database, tables: Tables, write: ObjectsWrite, wallMs: number): WriteOutcome {
    const { objects, limits } = this.#parts;
    const { rows: givenObjects, apps: appsAllowedByToken } = write;
    const pending = collectWithinLimits(objects.prepareRows(givenObjects, tables), limits);
    if (appsAllowedByToken !== undefined) assertAppsAllowed(pending, appsAllowedByToken);
    const outcome = this.#checkAndStore(db, pending, [pending.length], wallMs);
    if (!outcome.ok) return outcome;

    // A write of exactly one object also returns a tag, like an ETag, for later conditional writes. If nothing has
    // changed, that is the object's existing tag.
    const onlyObject = givenObjects.length === 1 ? givenObjects[0] : undefined;
    if (onlyObject === undefined || onlyObject.deleted === true) return outcome;
    const { change } = outcome;
    const tag = change === undefined ? objects.tagOf(onlyObject, tables) : versionTag(change.origin, change.version);
    return tag === undefined ? outcome : { ...outcome, tag };
  }

  /** A write that alters nothing succeeds without a version. */
  #checkAndStore(db: Database, pending: readonly PendingRow[], rowsAffected: number[], wallMs: number): WriteOutcome {
    const authorized = pending.map((row) => authorizeRow(this.#parts, db, row, wallMs));
    if (authorized.length === 0) return { ok: true, rowsAffected, change: undefined, rows: [] };
    checkLimits(authorized, this.#parts.limits);
    const change = this.#versionWriter.write(db, authorized, wallMs);
    return { ok: true, rowsAffected, change, rows: authorized.map(changedRow) };
  }
}

/**
 * The types of writes to an agent's database, and of their results. Both the replication logic and the database use
 * them, so they are defined here. A transaction that changes rows gets a sequence number (its version) and produces a
 * `Change`, which is replicated to the other agents.
 */
import type { AppError } from "./app-error.ts";
import type { Change } from "./change.ts";
import type { Hlc } from "./hlc.ts";
import type { OriginId } from "./ids.ts";
import type { Handoff, OwnershipConflict } from "./ownership.ts";
import type { Ranges } from "./ranges.ts";
import type { SqlValue } from "./value.ts";

export interface Statement {
  readonly sql: string;
  /** Positional parameters, or named parameters without their prefix (`id` for `:id`). */
  readonly params: readonly SqlValue[] | Readonly<Record<string, SqlValue>>;
  /** Set for values from a user. Each value is then converted to the type of its target column, or rejected. */
  readonly typed?: true;
}

/**
 * A precondition that a row must meet on this node before it is written. `at` requires one of the given version tags. A
 * tag identifies one state of one row, like an ETag, and clients send it back unchanged.
 */
export type RowCondition =
  | { readonly kind: "exists" }
  | { readonly kind: "absent" }
  | { readonly kind: "at"; readonly tags: readonly string[] };

/** A write of one whole row. Missing columns get their default values. */
export interface RowWrite {
  readonly table: string;
  readonly values: Readonly<Record<string, SqlValue>>;
  /** Set for values from a user. They are then converted to their columns' types, and column names ignore case. */
  readonly typed?: true;
  readonly deleted?: boolean;
  /**
   * This member's worker takes ownership of the row, whoever owns it now. If the values name another worker, that
   * worker becomes the owner.
   */
  readonly claim?: true;
  /**
   * Writes on behalf of the row's owner, without counting as a change of owner. Only Patina itself sets this, when it
   * deletes a removed worker's rows or writes them back.
   */
  readonly asOwner?: true;
  /** Skips the write, without an error, if the row was written or deleted after this timestamp. */
  readonly unlessAfter?: Hlc;
  /** Checked inside the transaction. If it does not hold, the transaction fails with `version-mismatch`. */
  readonly condition?: RowCondition;
  /**
   * The timestamp to use instead of this node's clock. A row of the global index carries its region's generation and
   * latest timestamp, so that older data never overwrites newer data, whichever router writes it.
   */
  readonly stamp?: { readonly epoch: number; readonly hlc: Hlc };
}

/** One transaction. It succeeds or fails as a whole, and creates at most one version. */
export type Write =
  | {
      readonly kind: "statements";
      readonly statements: readonly Statement[];
      /**
       * Checked before each statement. If it returns true, the write fails with `sql-deadline`. Setting it also makes
       * the database count the rows that the statements visit, and fail in the same way if there are too many.
       */
      readonly isLate?: () => boolean;
    }
  /** With `apps`, each changed row has to match one of these patterns, before and after the change. */
  | { readonly kind: "rows"; readonly rows: readonly RowWrite[]; readonly apps?: readonly string[] | undefined }
  /** Changes the owners of rows, all of which must exist. */
  | { readonly kind: "handoffs"; readonly handoffs: readonly Handoff[] };

export interface ChangedRow {
  readonly table: string;
  readonly key: readonly SqlValue[];
  readonly kind: "upsert" | "delete";
  /** The app of the row before and after the change, in tables that have one. */
  readonly appBefore: string | undefined;
  readonly app: string | undefined;
  /** Set if a local write has claimed an existing row. `from` is the worker that owned the row, if any. */
  readonly claim?: { readonly from: string | undefined };
}

export type WriteOutcome =
  | {
      readonly ok: true;
      /** One entry per statement. */
      readonly rowsAffected: readonly number[];
      /** Undefined if nothing changed. Then there is no version to send. */
      readonly change: Change | undefined;
      readonly rows: readonly ChangedRow[];
      /**
       * The row's new version tag, after a write of a single row. Absent if the row does not exist, or if several rows
       * were written.
       */
      readonly tag?: string;
    }
  | { readonly ok: false; readonly error: AppError };

/** Transactions of one writing database (`origin`) whose rows have all been overwritten, so nothing is left to send. */
export interface EmptyVersions {
  readonly origin: OriginId;
  readonly versions: Ranges;
}

/** The result of applying changes from other members. */
export interface ApplyOutcome {
  /** The number of new changes, including quarantined ones. */
  readonly applied: number;
  /** Changes that could not be applied, for example because they violate a constraint. */
  readonly quarantined: readonly { readonly change: Change; readonly reason: string }[];
  /** Changes that contradict their writer's known history, which shows that two databases have written under one id. */
  readonly forked: readonly Change[];
  readonly rows: readonly ChangedRow[];
  /** Conflicts over the ownership of rows. */
  readonly conflicts: readonly OwnershipConflict[];
}

/**
 * How many more rows the database may look up while it builds a response to a peer. The database decrements `left`, so
 * one budget can be shared by the reads for several origins.
 */
export interface LookupBudget {
  left: number;
}

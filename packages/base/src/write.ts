/** Writes that go into a store, and the results that come out. The agent and the store share these types. */
import type { AppError } from "./app-error.js";
import type { Change } from "./change.js";
import type { Hlc } from "./hlc.js";
import type { OriginId } from "./ids.js";
import type { Handoff, OwnershipConflict } from "./ownership.js";
import type { Ranges } from "./ranges.js";
import type { SqlValue } from "./value.js";

export interface Statement {
  readonly sql: string;
  /** By position, or by name without the prefix. */
  readonly params: readonly SqlValue[] | Readonly<Record<string, SqlValue>>;
  /** The values come from a user: each is converted by the rule of the column that it is stored in, or refused. */
  readonly typed?: true;
}

/**
 * What must be true of a row on this node before it is written. A version tag names one state of one row. Clients pass
 * it on unchanged.
 */
export type RowCondition =
  | { readonly kind: "exists" }
  | { readonly kind: "absent" }
  | { readonly kind: "at"; readonly tags: readonly string[] };

/** One whole row. Missing columns get their default. */
export interface RowWrite {
  readonly table: string;
  readonly values: Readonly<Record<string, SqlValue>>;
  /** As for a statement. Names of columns may then be in any case. */
  readonly typed?: true;
  readonly deleted?: boolean;
  /** This member's worker takes the row over, whoever owns it. If the values name another worker, it passes on to that one. */
  readonly claim?: true;
  /** Only for the engine: a removal or a rescue, which acts for the row's worker, and leaves the row in its epoch. */
  readonly asOwner?: true;
  /** The row is left alone, without an error, if it was written or deleted after this stamp. */
  readonly unlessAfter?: Hlc;
  /** Checked inside the transaction. If it does not hold, the transaction fails with `version-mismatch`. */
  readonly condition?: RowCondition;
  /**
   * Orders the row by this stamp and not by this node's clock. A summary row carries the generation and the high-water
   * mark of its region, so that an older summary never overwrites a newer one, whichever node writes it.
   */
  readonly stamp?: { readonly epoch: number; readonly hlc: Hlc };
}

/** One transaction. It succeeds or fails as a whole, and creates at most one version. */
export type Write =
  | {
      readonly kind: "statements";
      readonly statements: readonly Statement[];
      /** Asked before each statement. The write fails with `sql-deadline` if it says true, or if the rows that the store then counts are too many. */
      readonly isLate?: () => boolean;
    }
  /** With `apps`, each changed row has to match one of these patterns, before and after the change. */
  | { readonly kind: "rows"; readonly rows: readonly RowWrite[]; readonly apps?: readonly string[] | undefined }
  /** Rows that change their owner. Each must exist. */
  | { readonly kind: "handoffs"; readonly handoffs: readonly Handoff[] };

export interface ChangedRow {
  readonly table: string;
  readonly key: readonly SqlValue[];
  readonly kind: "upsert" | "delete";
  /** The app of the row before and after the change, in tables that have one. */
  readonly appBefore: string | undefined;
  readonly app: string | undefined;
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
       * The row's new version tag, after a write of a single row. Absent if the row does not exist, or if there were
       * several.
       */
      readonly tag?: string;
    }
  | { readonly ok: false; readonly error: AppError };

/** Versions of an origin whose rows have all been overwritten since. */
export interface EmptyVersions {
  readonly origin: OriginId;
  readonly versions: Ranges;
}

export interface ApplyOutcome {
  /** The number of new changes, including quarantined ones. */
  readonly applied: number;
  readonly quarantined: readonly { readonly change: Change; readonly reason: string }[];
  /** Changes that do not follow the last applied one of their origin: there are two histories under one origin id. */
  readonly forked: readonly Change[];
  readonly rows: readonly ChangedRow[];
  /** Conflicts over the ownership of rows. */
  readonly conflicts: readonly OwnershipConflict[];
}

/** How many more rows a store may look up for one answer. The store counts it down, so that several origins can share it. */
export interface Lookups {
  left: number;
}

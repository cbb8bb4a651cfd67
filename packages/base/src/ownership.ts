/**
 * Types for row ownership. A row can have an owner, which is the only worker that may write it. This file describes
 * requests to hand a row over to another worker, and the conflicts that arise when two workers write the same row.
 *
 * Each hand-over increases the row's epoch, a counter that takes precedence over the clock when writes are compared.
 * The new owner's state therefore wins against anything that the old owner still writes. That state also carries a
 * hand-over timestamp, which shows which of the old owner's writes the new owner had seen.
 */
import type { OriginId } from "./ids.ts";
import type { Stamp } from "./stamp.ts";
import type { SqlValue } from "./value.ts";

/**
 * The timestamp of the old owner's last write that the new owner had seen when it took the row. If the old owner made a
 * later write, that write is discarded.
 */
export type HandoverStamp = Omit<Stamp, "epoch">;

/** A request to change a row's owner. */
export interface Handoff {
  readonly table: string;
  /** The row's primary key, either as values in key order or by column name. */
  readonly key: readonly SqlValue[] | Readonly<Record<string, SqlValue>>;
  /**
   * The new owner. Only the current owner may name another worker. If undefined, the worker that makes the request
   * takes the row itself.
   */
  readonly to: string | undefined;
}

/** A former owner's write that was discarded, because the new owner had taken the row without seeing that write. */
export interface FencedWrite {
  readonly kind: "fenced";
  readonly table: string;
  readonly key: readonly SqlValue[];
  /** The database that made the write. `version` is the number of its transaction there. */
  readonly origin: OriginId;
  readonly version: number;
  /** The current owner. Undefined if the row has none or is deleted. */
  readonly owner: string | undefined;
  readonly epoch: number;
  /** This member made the write, so its worker wrongly believes that it still owns the row. */
  readonly isOurs: boolean;
}

/** Two workers claim a row in the same epoch, for example after a network partition. The greater timestamp wins. */
export interface ContestedRow {
  readonly kind: "doubtful";
  readonly table: string;
  readonly key: readonly SqlValue[];
  readonly epoch: number;
  readonly owner: string | undefined;
  /** The other worker that claims the row. */
  readonly other: string | undefined;
}

export type OwnershipConflict = FencedWrite | ContestedRow;

/** The current owner of an existing or deleted row, and the epoch in which that worker became the owner. */
export interface Ownership {
  readonly owner: string | undefined;
  readonly epoch: number;
}

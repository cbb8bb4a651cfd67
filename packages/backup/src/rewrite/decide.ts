/**
 * Decides what `patina region undo` or `patina salvage replay` does with one row. It compares the wanted values, which
 * come from a checkpoint or from saved rows, with the row in the running cluster. The row is then written, needs no
 * change, or is left alone for a reason that the command reports.
 */
import { type Hlc, hlcFromMs, type SqlValue } from "@patina/base";
import { isSameValue } from "@patina/database";

/**
 * Why a row is left unchanged:
 *
 * - `earlier`, `newer`: its last write is outside the `Bounds`.
 * - `doubtful`: it may have been deleted after the `Bounds`, but its tombstone is gone.
 * - `moved`: its machine has moved between regions.
 * - `registered`: a running registrar maintains it.
 * - `handed-over`: it now belongs to another worker.
 * - `owner-absent`: the agent that would have to write it is not available.
 * - `refused`: the agent rejected the write.
 */
export type LeftBecause =
  | "earlier"
  | "newer"
  | "doubtful"
  | "moved"
  | "registered"
  | "handed-over"
  | "owner-absent"
  | "refused";
export type Action = "insert" | "update" | "delete";

/** A row in the running cluster. */
export interface Present {
  /** Undefined if the row does not exist. */
  readonly values: readonly SqlValue[] | undefined;
  /**
   * When the row was last written or deleted (`hlc`), and how often its owner had changed by then (`epoch`). Undefined
   * if the cluster has no trace of the row.
   */
  readonly stamp: { readonly hlc: Hlc; readonly epoch: number } | undefined;
}

/** Which writes may be replaced. */
export interface Bounds {
  /**
   * Writes in this interval are kept. Suppose that the operator asks for the state of 12:03, and the nearest checkpoint
   * is from 12:00. The checkpoint lacks a write from 12:01, but the operator does not want that write undone.
   */
  readonly earlier?: { readonly after: Hlc; readonly upTo: Hlc } | undefined;
  /** Writes after this timestamp are kept. */
  readonly until: Hlc;
  /** Writes by an owner who took over the row after this epoch are kept too, whatever their timestamps. */
  readonly epoch?: number | undefined;
  /** The time of the latest deletion whose tombstone is gone. A row without any trace may have been deleted that late. */
  readonly forgottenUpTo?: Hlc | undefined;
}

export interface Rules {
  readonly actions: readonly Action[];
  /** Whether a row may pass from one worker to another. */
  readonly mayHandOver: boolean;
}

export interface RowCase {
  /** The values that the row should have, or undefined if it should not exist. */
  readonly wanted: readonly SqlValue[] | undefined;
  readonly present: Present;
  readonly bounds: Bounds;
  /** The worker that would own the wanted row, and the worker that owns the row now. Undefined means no owner. */
  readonly owners: { readonly wanted: string | undefined; readonly present: string | undefined };
  /** Whether the machine has moved to or from another region. Changing this row would revert only half of that move. */
  readonly hasMoved: boolean;
  /** Whether a running registrar keeps this row in line with the real machine. */
  readonly isRegistered: boolean;
}

export type Decision =
  | { readonly kind: "nothing" }
  | { readonly kind: "leave"; readonly why: LeftBecause }
  | { readonly kind: "write"; readonly action: Action; readonly owner: string | undefined; readonly unlessAfter: Hlc };

export const ACTIONS: readonly Action[] = ["insert", "update", "delete"];

export function decideRowRewrite(row: RowCase, rules: Rules): Decision {
  const { wanted, present, bounds, owners } = row;
  const writeAction = present.values === undefined ? "insert" : "update";
  const action = wanted === undefined ? "delete" : writeAction;
  if (isSameRow(wanted, present.values) || !rules.actions.includes(action)) return { kind: "nothing" };
  const why = outOfBounds(present, bounds) ?? managedElsewhere(row, rules);
  if (why !== undefined) return { kind: "leave", why };
  // Only the current owner may change a row. A row that is missing or has no owner must be written by its future owner.
  const owner = owners.present ?? owners.wanted;
  // `unlessAfter` makes the agent skip the write if the row changes again before the write arrives.
  return { kind: "write", action, owner, unlessAfter: present.stamp?.hlc ?? bounds.until };
}

function outOfBounds(
  { stamp }: Present,
  { earlier, until, epoch = Infinity, forgottenUpTo = 0n }: Bounds,
): LeftBecause | undefined {
  if (stamp === undefined) return forgottenUpTo > until ? "doubtful" : undefined;
  if (stamp.hlc > until || stamp.epoch > epoch) return "newer";
  return earlier !== undefined && stamp.hlc > earlier.after && stamp.hlc <= earlier.upTo ? "earlier" : undefined;
}

/**
 * Detects a machine that is now managed elsewhere. Writing its old row back would not bring it back, and would send
 * clients to a dead address.
 */
function managedElsewhere(
  { hasMoved, isRegistered, owners: { wanted, present } }: RowCase,
  rules: Rules,
): LeftBecause | undefined {
  if (hasMoved) return "moved";
  if (isRegistered) return "registered";
  const isHandedOver = wanted !== undefined && present !== undefined && wanted !== present;
  return isHandedOver && !rules.mayHandOver ? "handed-over" : undefined;
}

export function isSameRow(a: readonly SqlValue[] | undefined, b: readonly SqlValue[] | undefined): boolean {
  return a === undefined || b === undefined ? a === b : a.every((value, i) => isSameValue(value, b[i] ?? null));
}

/** Returns the greatest timestamp within the millisecond `wallMs`. */
export function endOfMs(wallMs: number): Hlc {
  return hlcFromMs(Math.max(0, wallMs) + 1) - 1n;
}

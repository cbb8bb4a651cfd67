/** Decides what an undo or a replay does with one row. */
import { type Hlc, hlcFromMs, type SqlValue } from "@patina/base";
import { isSameValue } from "@patina/database";

/** Why a row keeps its present state. */
export type LeftBecause = "earlier" | "newer" | "moved" | "registered" | "handed-over" | "owner-absent" | "refused";
export type Action = "insert" | "update" | "delete";

/** A row in the running cluster. */
export interface Present {
  /** Undefined if it does not exist. */
  readonly values: readonly SqlValue[] | undefined;
  /** Of its last write or its deletion; undefined if the cluster remembers neither. */
  readonly stamp: { readonly hlc: Hlc; readonly epoch: number } | undefined;
}

/** Which writes may be replaced. */
export interface Bounds {
  /** Writes in this span stay: the checkpoint lacks them, but they were made before the time that the operator named. */
  readonly earlier?: { readonly after: Hlc; readonly upTo: Hlc } | undefined;
  /** Later writes stay. */
  readonly until: Hlc;
  /** So do the writes of an owner who took the row after this epoch, whatever the clocks say. */
  readonly epoch?: number | undefined;
}

export interface Rules {
  readonly actions: readonly Action[];
  /** Whether a row may pass from one worker to another. */
  readonly mayHandOver: boolean;
}

export interface RowCase {
  readonly wanted: readonly SqlValue[] | undefined;
  readonly present: Present;
  readonly bounds: Bounds;
  readonly owners: { readonly wanted: string | undefined; readonly present: string | undefined };
  /** Another region has the other half of this machine's move. */
  readonly hasMoved: boolean;
  /** A running registrar keeps this row as it finds the machine. */
  readonly isRegistered: boolean;
}

export type Decision =
  | { readonly kind: "nothing" }
  | { readonly kind: "leave"; readonly why: LeftBecause }
  | { readonly kind: "write"; readonly action: Action; readonly owner: string | undefined; readonly unlessAfter: Hlc };

export const ACTIONS: readonly Action[] = ["insert", "update", "delete"];

export function decide(row: RowCase, rules: Rules): Decision {
  const { wanted, present, bounds, owners } = row;
  const action = wanted === undefined ? "delete" : present.values === undefined ? "insert" : "update";
  if (isSameRow(wanted, present.values) || !rules.actions.includes(action)) return { kind: "nothing" };
  const why = outOfBounds(present, bounds) ?? elsewhere(row, rules);
  if (why !== undefined) return { kind: "leave", why };
  // Only the present owner may change a row, and only its future owner may create it or take it from nobody.
  const owner = owners.present ?? owners.wanted;
  return { kind: "write", action, owner, unlessAfter: present.stamp?.hlc ?? bounds.until };
}

function outOfBounds({ stamp }: Present, { earlier, until, epoch = Infinity }: Bounds): LeftBecause | undefined {
  if (stamp === undefined) return undefined;
  if (stamp.hlc > until || stamp.epoch > epoch) return "newer";
  return earlier !== undefined && stamp.hlc > earlier.after && stamp.hlc <= earlier.upTo ? "earlier" : undefined;
}

/** Writing the old row back would not bring the machine back, so clients would be sent to a dead address. */
function elsewhere(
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

/** The last stamp of a millisecond. */
export function endOfMs(wallMs: number): Hlc {
  return hlcFromMs(Math.max(0, wallMs) + 1) - 1n;
}

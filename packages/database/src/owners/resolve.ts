/**
 * Decides between the local state of a row and the state that a peer has sent. The greater timestamp wins, so every
 * member keeps the same state, whatever the order of arrival. A timestamp begins with the row's epoch, which rises with
 * each change of the worker that owns the row, so a new owner's writes always win.
 *
 * This file also detects the conflicts that must be reported, so that a worker learns that its row has another owner.
 */
import { compareStamps, type NodeId } from "@patina/base";
import { type OwnedWrite, wasFenced } from "./fenced-writes.ts";

/** A row's latest write, with its timestamp (`stamp`) and the row's `owner`. */
export interface RowState extends OwnedWrite {
  readonly isDeleted: boolean;
}

/**
 * This member's identity: the node id that stamps its writes, and the worker name under which it owns rows. A node
 * keeps its id when it gets a new database, so it still recognises its older writes.
 */
export interface Self {
  readonly node: NodeId;
  readonly worker: string;
}

/** Two states that cannot come from a single owner. One or both of the flags are set. */
export interface StateConflict {
  readonly winner: RowState;
  readonly loser: RowState;
  /** The losing write was overruled by another owner, who had not seen it. */
  readonly isFenced: boolean;
  /** Two workers have claimed the row in the same epoch. */
  readonly isContested: boolean;
}

export interface Resolution {
  readonly incomingWins: boolean;
  readonly conflict: StateConflict | undefined;
}

export function resolve(local: RowState | undefined, incoming: RowState, self: Self): Resolution {
  if (local === undefined) return { incomingWins: true, conflict: undefined };
  const incomingWins = compareStamps(incoming.stamp, local.stamp) > 0;
  const [winner, loser] = incomingWins ? [incoming, local] : [local, incoming];
  const isFenced = wasFenced(winner, loser, self.node, self.worker);
  const isContested = areCompetingClaims(winner, loser);
  return { incomingWins, conflict: isFenced || isContested ? { winner, loser, isFenced, isContested } : undefined };
}

/** Whether two workers have claimed the row at once: both states are live, with one epoch but different owners. */
function areCompetingClaims(a: RowState, b: RowState): boolean {
  if (a.isDeleted || b.isDeleted) return false;
  return a.stamp.epoch === b.stamp.epoch && a.owner !== b.owner;
}

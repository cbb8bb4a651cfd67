/**
 * Decides between two states of one row: the local state, and the state that a peer sent. The greater stamp wins, so every
 * member keeps the same state, whatever the order of arrival. The comparison uses only the stamps. The owners only decide whether a
 * lost write is reported, so that its worker learns that the row has another owner.
 *
 *   epoch      counts the changes of a row's owner, and is the first part of a stamp, so a new owner's states win
 *   cut        the stamp of the last state that the new owner had seen when it took the row
 *   fenced     a write that lost to an owner who had not seen it
 *   doubtful   a row that two owners claimed in one epoch, without knowing of each other
 */
import { compareStamps, type Cut, type NodeId, originNode, type Stamp } from "@patina/base";

export interface RowState {
  readonly stamp: Stamp;
  /** The row's owner, or its last owner if the row is deleted. Undefined if it has none. */
  readonly owner: string | undefined;
  readonly cut: Cut | undefined;
  readonly isDeleted: boolean;
}

/** This member. A node keeps its id when it gets a new database, so its older writes count as its own. */
export interface Self {
  readonly node: NodeId;
  readonly worker: string;
}

/** Two states that no single owner can have written. The loser was fenced, the row is doubtful, or both. */
export interface StateConflict {
  readonly winner: RowState;
  readonly loser: RowState;
  readonly isFenced: boolean;
  readonly isDoubtful: boolean;
}

export interface Resolution {
  readonly incomingWins: boolean;
  readonly conflict: StateConflict | undefined;
}

export function resolve(local: RowState | undefined, incoming: RowState, self: Self): Resolution {
  if (local === undefined) return { incomingWins: true, conflict: undefined };
  const incomingWins = compareStamps(incoming.stamp, local.stamp) > 0;
  const [winner, loser] = incomingWins ? [incoming, local] : [local, incoming];
  const [isFenced, isDoubtful] = [wasFenced(winner, loser, self), areRivals(winner, loser)];
  return { incomingWins, conflict: isFenced || isDoubtful ? { winner, loser, isFenced, isDoubtful } : undefined };
}

/** An epoch has one owner. Two states of one epoch with different owners, neither of them deleted, are rival claims. */
function areRivals(a: RowState, b: RowState): boolean {
  return a.stamp.epoch === b.stamp.epoch && a.owner !== b.owner && !a.isDeleted && !b.isDeleted;
}

/**
 * For other members' writes, true only if the cut proves it. For this member's own writes, true if it is possible. Only
 * the latest epoch's cut is known here, and a worker must not miss that it lost a row.
 */
function wasFenced(winner: RowState, loser: RowState, self: Self): boolean {
  const isOwnWrite = originNode(loser.stamp.origin) === self.node;
  const { cut, stamp } = winner;
  if (stamp.epoch === loser.stamp.epoch) {
    return isOwnWrite && (winner.owner !== loser.owner || hasSameWorkerName(winner, self));
  }
  if (cut === undefined) return false; // An import with its own stamps set the epoch, not a change of owner.
  if (loser.stamp.epoch < stamp.epoch - 1) return isOwnWrite && (loser.owner ?? self.worker) === self.worker;
  if (compareStamps(loser.stamp, { ...cut, epoch: stamp.epoch - 1 }) > 0) return true;
  // This worker owned the row in the old epoch, but another node wrote the last state. So our write had lost before the new epoch.
  return isOwnWrite && loser.owner === self.worker && originNode(cut.origin) !== self.node;
}

/** Another node wrote this state under our worker's name: two agents have one name, or the old owner gave us the row just now. */
function hasSameWorkerName({ stamp, owner }: RowState, { node, worker }: Self): boolean {
  return owner === worker && originNode(stamp.origin) !== node;
}

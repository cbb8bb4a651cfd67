/**
 * Decides between the local state of a row and the state that a peer has sent. The greater timestamp wins, so every
 * member keeps the same state, whatever the order of arrival. A timestamp begins with the row's epoch, which rises with
 * each change of the worker that owns the row, so a new owner's writes always win.
 *
 * This file also detects the conflicts that must be reported, so that a worker learns that its row has another owner.
 */
import { compareStamps, type HandoverStamp, type NodeId, originNode, type Stamp } from "@patina/base";

export interface RowState {
  /** The write's timestamp, which also names its epoch and its writer (`origin`). */
  readonly stamp: Stamp;
  /** The row's owner, or its last owner if the row is deleted. Undefined if it has none. */
  readonly owner: string | undefined;
  /** The hand-over timestamp: the last write of the previous epoch that this owner had seen when it got the row. */
  readonly cut: HandoverStamp | undefined;
  readonly isDeleted: boolean;
}

/** This member. A node keeps its id when it gets a new database, so its older writes count as its own. */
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
  const isFenced = wasFenced(winner, loser, self);
  const isContested = areCompetingClaims(winner, loser);
  return { incomingWins, conflict: isFenced || isContested ? { winner, loser, isFenced, isContested } : undefined };
}

/** An epoch should have one owner, so two live states with the same epoch and different owners are competing claims. */
function areCompetingClaims(a: RowState, b: RowState): boolean {
  if (a.isDeleted || b.isDeleted) return false;
  return a.stamp.epoch === b.stamp.epoch && a.owner !== b.owner;
}

/**
 * Whether another owner overruled the losing write without having seen it. If that is uncertain, the answer is yes only
 * for our own writes, because a worker must not miss that it has lost a row.
 */
function wasFenced(winner: RowState, loser: RowState, self: Self): boolean {
  const ownerChanges = winner.stamp.epoch - loser.stamp.epoch;
  // Within one epoch, an owner normally just overwrites its own write. But a rival may have claimed the row as we did.
  if (ownerChanges === 0) return isWrittenHere(loser, self) && isFromRival(winner, loser, self);

  const lastSeenByNewOwner = winner.cut;
  // A client may also raise the epoch by giving an explicit timestamp. No owner has then lost the row.
  if (lastSeenByNewOwner === undefined) return false;

  // The row went from A to B, and B has recorded the last write that it had seen.
  if (ownerChanges === 1) return wasMissedByNextOwner(loser, lastSeenByNewOwner, self);

  // The row went from A to B to C. We know what C had seen, but not whether B had seen A's write. If we are A, assume
  // that B had not, unless this very write gave the row away.
  const gaveRowAway = loser.owner !== undefined && loser.owner !== self.worker;
  return isWrittenHere(loser, self) && !gaveRowAway;
}

/** Whether our write has lost to a rival in the same epoch, rather than to a later write of our own. */
function isFromRival(winner: RowState, ourWrite: RowState, self: Self): boolean {
  if (winner.owner !== ourWrite.owner) return true;
  // Another node can also write under our worker's name. Either two agents share the name, or the previous owner has
  // just handed the row over to us.
  return winner.owner === self.worker && !isWrittenHere(winner, self);
}

/** `lastSeen` is the latest write of the loser's epoch that the next owner knew of. */
function wasMissedByNextOwner(loser: RowState, lastSeen: HandoverStamp, self: Self): boolean {
  // A writes at times 10 and 20, and B claims the row after seeing only the first write. The write at 20 is fenced.
  const isAfterLastSeen = compareStamps(loser.stamp, { ...lastSeen, epoch: loser.stamp.epoch }) > 0;
  if (isAfterLastSeen) return true;

  // An earlier write can be fenced too. We write as the owner at time 10, a rival in the same epoch writes at 15, and
  // the next owner takes over the rival's state. Our write had already lost to the rival, and must still be reported.
  const wroteAsOwner = isWrittenHere(loser, self) && loser.owner === self.worker;
  const wasTakenOverFromRival = originNode(lastSeen.origin) !== self.node;
  return wroteAsOwner && wasTakenOverFromRival;
}

function isWrittenHere({ stamp }: RowState, self: Self): boolean {
  return originNode(stamp.origin) === self.node;
}

/**
 * Decides between the local state of a row and the state that a peer has sent. The greater timestamp wins, so every
 * member keeps the same state, whatever the order of arrival. This file also detects when the losing write must be
 * reported, so that its worker learns that the row has another owner.
 *
 * A timestamp begins with the row's epoch, which rises with each change of owner, so a new owner's writes always win.
 * Suppose that worker A writes its row at times 10 and 20, and that worker B claims the row after seeing only the first
 * write. B records 10 as the hand-over timestamp (`cut`). A's write at 20 has lost to an owner who never saw it, and is
 * reported as _fenced_. If worker C claims the row in the same epoch as B, the row is reported as _contested_.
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

/** Two states that cannot come from a single owner. The losing write was fenced, the row is contested, or both. */
export interface StateConflict {
  readonly winner: RowState;
  readonly loser: RowState;
  readonly isFenced: boolean;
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
 * Whether the losing write was fenced. Only the latest hand-over timestamp is known, so the answer can be uncertain.
 * Another member's write counts as fenced only if that timestamp proves it. This member's own write counts as fenced
 * whenever it may have been, because a worker must not miss that it has lost a row.
 */
function wasFenced(winner: RowState, loser: RowState, self: Self): boolean {
  const ownerChanges = winner.stamp.epoch - loser.stamp.epoch;
  if (ownerChanges === 0) {
    return isWrittenHere(loser, self) && (winner.owner !== loser.owner || hasSameWorkerName(winner, self));
  }

  const lastSeenByNewOwner = winner.cut;
  // A client may also raise the epoch by giving an explicit timestamp. No owner has then lost the row.
  if (lastSeenByNewOwner === undefined) return false;
  if (ownerChanges === 1) return wasMissedByNextOwner(loser, lastSeenByNewOwner, self);

  // The row went from A to B to C. We know what C had seen, but not whether B had seen A's write. If we are A, assume
  // that B had not, unless this very write gave the row away.
  const gaveRowAway = loser.owner !== undefined && loser.owner !== self.worker;
  return isWrittenHere(loser, self) && !gaveRowAway;
}

/** `lastSeen` is the latest write of the loser's epoch that the next owner knew of. */
function wasMissedByNextOwner(loser: RowState, lastSeen: HandoverStamp, self: Self): boolean {
  const isAfterLastSeen = compareStamps(loser.stamp, { ...lastSeen, epoch: loser.stamp.epoch }) > 0;
  if (isAfterLastSeen) return true;

  // An earlier write can be fenced too. We write as the owner at time 10, a rival in the same epoch writes at 15, and
  // the next owner takes over the rival's state. Our write had already lost to the rival, and must still be reported.
  const wroteAsOwner = isWrittenHere(loser, self) && loser.owner === self.worker;
  return wroteAsOwner && originNode(lastSeen.origin) !== self.node;
}

function isWrittenHere({ stamp }: RowState, self: Self): boolean {
  return originNode(stamp.origin) === self.node;
}

/**
 * Whether another node wrote this state under our worker's name. Either two agents share the name, or the previous
 * owner has just handed the row over to us.
 */
function hasSameWorkerName({ stamp, owner }: RowState, { node, worker }: Self): boolean {
  return owner === worker && originNode(stamp.origin) !== node;
}

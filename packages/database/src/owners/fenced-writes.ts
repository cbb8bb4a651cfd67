/**
 * Decides whether the losing write of a row was _fenced_: overruled by another owner, who had not seen it. For example,
 * worker A keeps updating its row behind a network partition, while worker B takes the row over.
 */
import { compareStamps, type HandoverStamp, type NodeId, originNode, type Stamp } from "@patina/base";

export interface OwnedWrite {
  /** The write's timestamp. It includes the writer (`origin`) and the row's number of takeovers so far (`epoch`). */
  readonly stamp: Stamp;
  /** The worker that owns the row after the write, or its last owner if the row is deleted. Undefined if none. */
  readonly owner: string | undefined;
  /** The last write that this owner had seen when it took the row over. */
  readonly cut: HandoverStamp | undefined;
}

/** `ourNode` is this agent's unique id, which stamps its writes. `ourWorker` is the name under which it owns rows. */
export function wasFenced(winner: OwnedWrite, loser: OwnedWrite, ourNode: NodeId, ourWorker: string): boolean {
  if (wasMissedByNextOwner(winner, loser)) return true;
  // Other cases are less certain, because a row records only its latest takeover. They count only for our own writes,
  // as a worker must not miss that it has lost a row.
  const isOurWrite = originNode(loser.stamp.origin) === ourNode;
  return isOurWrite && mayHaveLostRow(winner, loser, ourNode, ourWorker);
}

/** A writes at times 10 and 20, and B takes the row over after seeing only the first write. The second is fenced. */
function wasMissedByNextOwner(winner: OwnedWrite, loser: OwnedWrite): boolean {
  const isNextOwner = winner.stamp.epoch === loser.stamp.epoch + 1;
  const lastSeen = winner.cut;
  if (!isNextOwner || lastSeen === undefined) return false;
  // Is the losing write later than the last one seen? Both are from before the takeover, so they get the same epoch.
  return compareStamps(loser.stamp, { ...lastSeen, epoch: loser.stamp.epoch }) > 0;
}

/** Whether we may have lost the row unknowingly. There are three cases: no takeover since our write, one, or more. */
function mayHaveLostRow(winner: OwnedWrite, ourWrite: OwnedWrite, ourNode: NodeId, ourWorker: string): boolean {
  const takeoversSince = winner.stamp.epoch - ourWrite.stamp.epoch;
  const wroteAsOwner = ourWrite.owner === ourWorker;

  if (takeoversSince === 0) {
    // Two owners in one epoch mean that we and B claimed the row at the same time, and B won.
    if (winner.owner !== ourWrite.owner) return true;
    // Both writes name the same owner. If that is us, the winning write should be ours too. Otherwise we were overruled
    // by a node that shares our worker's name, or that has just handed the row to us.
    return wroteAsOwner && originNode(winner.stamp.origin) !== ourNode;
  }

  const lastSeen = winner.cut;
  // A real takeover records what it saw. Without that, a client has merely raised the epoch by an explicit timestamp.
  if (lastSeen === undefined) return false;

  // If C took the row from us, the last write that it saw is ours. If that write is B's, we had already lost it to B.
  if (takeoversSince === 1) return wroteAsOwner && originNode(lastSeen.origin) !== ourNode;

  // After several takeovers, we cannot tell whether our successor saw our write. Assume that it did not, unless this
  // very write gave the row away.
  const gaveRowAway = ourWrite.owner !== undefined && ourWrite.owner !== ourWorker;
  return !gaveRowAway;
}

/**
 * A row belongs to one worker at a time, but another worker can take it over. Suppose that worker A keeps updating its
 * row behind a network partition, while worker B takes the row over. When the two writes meet, B's wins, and A's is
 * _fenced_: overruled by another owner who never saw it. This file tells that case from an ordinary overwrite.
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
  // Is the losing write (20) later than the last one seen (10)? Equal epochs keep takeovers out of the comparison.
  return compareStamps(loser.stamp, { ...lastSeen, epoch: loser.stamp.epoch }) > 0;
}

/** Whether we may have lost the row unknowingly. There are three cases: no takeover since our write, one, or more. */
function mayHaveLostRow(winner: OwnedWrite, ourWrite: OwnedWrite, ourNode: NodeId, ourWorker: string): boolean {
  const takeoversSince = winner.stamp.epoch - ourWrite.stamp.epoch;
  const wroteAsOwner = ourWrite.owner === ourWorker;

  if (takeoversSince === 0) {
    // Two owners in one epoch mean that we and a rival claimed the row at the same time, and the rival won.
    if (winner.owner !== ourWrite.owner) return true;
    // Both writes name the same owner. If we are that owner, only our node should be writing the row. A winning write
    // from another node has overruled us: that node shares our worker's name, or has just handed the row to us.
    return wroteAsOwner && originNode(winner.stamp.origin) !== ourNode;
  }

  const lastSeen = winner.cut;
  // A real takeover records what it saw. Without that, a client has merely raised the epoch by an explicit timestamp.
  if (lastSeen === undefined) return false;

  // We believed that we owned the row, so the new owner should have taken it from us. If the last write that it saw
  // came from another node, we had already lost the row to that node.
  if (takeoversSince === 1) return wroteAsOwner && originNode(lastSeen.origin) !== ourNode;

  // After several takeovers, we cannot tell whether our successor saw our write. Assume that it did not, unless this
  // very write gave the row away.
  const gaveRowAway = ourWrite.owner !== undefined && ourWrite.owner !== ourWorker;
  return !gaveRowAway;
}

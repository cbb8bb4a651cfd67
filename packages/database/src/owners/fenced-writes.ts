/**
 * Decides whether a write that has lost to another write was _fenced_: overruled by another owner who never saw it.
 *
 * A row belongs to one worker at a time. Suppose that worker A keeps updating its row behind a network partition, while
 * worker B takes the row over. When the partition ends, B's write wins, and A's updates are fenced.
 *
 * The answer never changes which write wins. It only decides whether the loss is reported.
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

/**
 * Whether `loser` was certainly fenced, or is our own write and may have been fenced. This agent stamps its writes with
 * the id `ourNode`, and owns rows as `ourWorker`.
 */
export function wasFenced(winner: OwnedWrite, loser: OwnedWrite, ourNode: NodeId, ourWorker: string): boolean {
  if (wasMissedByNextOwner(winner, loser)) return true;
  // A row records only its latest takeover, so the remaining cases are uncertain. We report them only if we are A, the
  // author of the losing write, because our worker must learn of every row that it has lost.
  const isOurWrite = originNode(loser.stamp.origin) === ourNode;
  return isOurWrite && mayHaveLostRow(winner, loser, ourNode, ourWorker);
}

/**
 * Whether the next owner took the row without seeing the losing write. For example, A writes at times 10 and 20, and B
 * takes the row over after seeing only the write at 10.
 */
function wasMissedByNextOwner(winner: OwnedWrite, loser: OwnedWrite): boolean {
  const isNextOwner = winner.stamp.epoch === loser.stamp.epoch + 1;
  const lastSeen = winner.cut;
  if (!isNextOwner || lastSeen === undefined) return false;
  // `compareStamps` compares epochs first. Give both stamps the same epoch, so that it compares the times 20 and 10.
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
  // Every takeover sets `cut`. If `cut` is missing, a client has only sent an explicit timestamp with a higher epoch.
  if (lastSeen === undefined) return false;

  // We wrote as the owner, so the last write that the new owner saw should be ours. If that write came from another
  // node, we had lost the row to that node even before the takeover.
  if (takeoversSince === 1) return wroteAsOwner && originNode(lastSeen.origin) !== ourNode;

  // After several takeovers, `cut` no longer shows what our successor saw. Assume that the successor missed our write,
  // unless our write itself gave the row away.
  const gaveRowAway = ourWrite.owner !== undefined && ourWrite.owner !== ourWorker;
  return !gaveRowAway;
}

/**
 * Detects that two of this member's peers have the same node id, which happens when a copied data directory is run
 * twice. Their writes would be mistaken for those of one database, so the process that started later wins. This class
 * rejects the older process's connection (stream), and tells that process why.
 *
 * Only streams count as evidence, because a stream proves both a certificate and a running process. The failure
 * detector's datagrams can be replayed, or forged by anyone who has the cluster's key.
 */
import type { NodeId } from "@patina/base";
import { encodeFrame, type ProcessStart } from "@patina/gossip";
import { isGone, type Member } from "@patina/membership";
import type { PeerStreams } from "./peer-streams.ts";
import type { Effect, StreamId } from "../protocol.ts";

export class DuplicatePeerDetector {
  readonly #streams: PeerStreams;
  /** For each node, the process start that each of its streams has announced. */
  readonly #starts = new Map<NodeId, Map<StreamId, ProcessStart>>();

  constructor(streams: PeerStreams) {
    this.#streams = streams;
  }

  /**
   * Handles the frame in which a peer announces its boot number, which is based on the start time of its process.
   * `member` is the failure detector's record of the node's latest known process.
   */
  onStart(stream: StreamId, node: NodeId, { boot, address }: ProcessStart, member: Member | undefined): Effect[] {
    const starts = this.#starts.get(node) ?? new Map<StreamId, ProcessStart>();
    this.#starts.set(node, starts.set(stream, { boot, address }));
    const latest = [...starts.values()].reduce((a, b) => (isLater(b, a) ? b : a));
    const olderStreams = [...starts].filter(([, start]) => isLater(latest, start));
    // If several processes are connected, reject all but the latest. `true` says that the winner is still running.
    if (olderStreams.length > 0)
      return olderStreams.flatMap(([olderStream]) => this.#refuse(olderStream, node, latest, true));
    // Only one process is connected, but a later process may have run and exited (hence `false`). Members remember that
    // higher boot number, and discard the connected process's datagrams as replays. The rejection makes the connected
    // process restart with a higher number.
    const isOlderThanGoneProcess = member !== undefined && isGone(member) && member.boot > boot;
    return isOlderThanGoneProcess ? this.#refuse(stream, node, member, false) : [];
  }

  onClosed(stream: StreamId, node: NodeId): void {
    const starts = this.#starts.get(node);
    starts?.delete(stream);
    if (starts?.size === 0) this.#starts.delete(node);
  }

  /**
   * Whether a frame on this stream shows that the member is alive. A frame from an older process says nothing about the
   * member's latest process. If either boot number is unknown, the frame counts.
   */
  isSignOfLife(stream: StreamId, member: Member | undefined): boolean {
    const start = member === undefined ? undefined : this.#starts.get(member.nodeId)?.get(stream);
    return start === undefined || member === undefined || start.boot >= member.boot;
  }

  /**
   * Rejects a stream, and sends it the winner's boot number and address. `isThere` means that the winner is running.
   */
  #refuse(stream: StreamId, node: NodeId, { boot, address }: ProcessStart, isThere: boolean): Effect[] {
    this.onClosed(stream, node);
    const reason = `a newer start of its node ${isThere ? "runs" : "ran"} at ${address}`;
    return [
      ...this.#streams.refuse(stream, encodeFrame({ kind: "outlived", boot, address, isThere })),
      { kind: "event", event: { kind: "refused", from: stream, code: "outlived-start", reason } },
    ];
  }
}

/**
 * Whether `a` started after `b`. The address breaks ties, so that all members choose the same winner even if two copies
 * have the same boot number.
 */
export function isLater(a: ProcessStart, b: ProcessStart): boolean {
  return a.boot === b.boot ? a.address > b.address : a.boot > b.boot;
}

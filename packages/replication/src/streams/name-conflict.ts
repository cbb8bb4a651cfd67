/**
 * Detects two processes with one node id, which happens when a copied data directory runs twice. Of two processes, the
 * later start counts. Frames of the older one are no longer read, or versions of two databases would be taken for one.
 * A frame tells the older process so, because its datagrams are ignored as replays of an old start.
 *
 * Only streams count as evidence: they prove a certificate and a running process. Datagrams can be replayed, or forged
 * by anyone with the cluster's key.
 */
import type { NodeId } from "@patina/base";
import { encodeFrame, type Start } from "@patina/gossip";
import { isGone, type Member } from "@patina/membership";
import type { PeerStreams } from "./peer-streams.js";
import type { Effect, StreamId } from "../protocol.js";

export class NameConflicts {
  readonly #streams: PeerStreams;
  /** Streams per node with the start that each has announced. Usually there is one. */
  readonly #starts = new Map<NodeId, Map<StreamId, Start>>();

  constructor(streams: PeerStreams) {
    this.#streams = streams;
  }

  /** The other end of a stream has announced its start. `member` is what membership knows of the node. */
  onStart(stream: StreamId, node: NodeId, { boot, address }: Start, member: Member | undefined): Effect[] {
    const starts = this.#starts.get(node) ?? new Map<StreamId, Start>();
    this.#starts.set(node, starts.set(stream, { boot, address }));
    const latest = [...starts.values()].reduce((a, b) => (isLater(b, a) ? b : a));
    const older = [...starts].filter(([, start]) => isLater(latest, start));
    if (older.length > 0) return older.flatMap(([it]) => this.#refuse(it, node, latest, true));
    // A later start is gone. The remaining process needs a greater boot number, or its datagrams are never believed.
    const isBelowGone = member !== undefined && isGone(member) && member.boot > boot;
    return isBelowGone ? this.#refuse(stream, node, member, false) : [];
  }

  onClosed(stream: StreamId, node: NodeId): void {
    const starts = this.#starts.get(node);
    starts?.delete(stream);
    if (starts?.size === 0) this.#starts.delete(node);
  }

  /** Frames of an older start do not prove that the start known to membership is alive. */
  isSignOfLife(stream: StreamId, member: Member | undefined): boolean {
    const start = member === undefined ? undefined : this.#starts.get(member.nodeId)?.get(stream);
    return start === undefined || member === undefined || start.boot >= member.boot;
  }

  #refuse(stream: StreamId, node: NodeId, { boot, address }: Start, isThere: boolean): Effect[] {
    this.onClosed(stream, node);
    const reason = `a newer start of its node ${isThere ? "runs" : "ran"} at ${address}`;
    return [
      ...this.#streams.refuse(stream, encodeFrame({ kind: "outlived", boot, address, isThere })),
      { kind: "event", event: { kind: "refused", from: stream, code: "outlived-start", reason } },
    ];
  }
}

/**
 * Orders starts by boot number, then by address, so that all members choose the same of two copies started in one
 * millisecond.
 */
export function isLater(a: Start, b: Start): boolean {
  return a.boot === b.boot ? a.address > b.address : a.boot > b.boot;
}

/**
 * Finds live members that no other member has a replication stream to. Such a member responds to probes, but its
 * certificate has expired or a port is blocked. Nobody knows which deletions it has received, so it keeps the cluster
 * from purging tombstones, and is eventually evicted like a dead member.
 *
 * The fault could also be on this member's side, so it asks its peers in turn about each live member that it has no
 * stream to:
 *
 *   reach-want ──►    lists the nodes in question
 *   ◄── reach         says to which of them the peer has a stream, and to which it has none
 */
import type { NodeId } from "@patina/base";
import { encodeFrame, type Frame } from "@patina/gossip";
import type { PeerStreams } from "./peer-streams.ts";
import type { Effect } from "../protocol.ts";

type Answer = Extract<Frame, { kind: "reach" }>;

export class Reachability {
  readonly #streams: PeerStreams;
  /** The last answer of each reachable peer. */
  readonly #answers = new Map<NodeId, Answer>();
  #turn = 0;

  constructor(streams: PeerStreams) {
    this.#streams = streams;
  }

  /**
   * The live members to which neither this member nor any peer that has responded has a stream. The result is empty if
   * this member has no streams at all, because it then cannot tell.
   */
  unreached(up: readonly NodeId[]): NodeId[] {
    if (this.#streams.reachable().length === 0) return [];
    const answers = [...this.#answers.values()];
    return up.filter(
      (node) => !this.#streams.isReachable(node) && !answers.some(({ reached }) => reached.includes(node)),
    );
  }

  /** Whether every reachable peer has reported that it has no stream to this node. */
  isUnreachedByAll(node: NodeId): boolean {
    return this.#streams.reachable().every((peer) => this.#answers.get(peer)?.unreached.includes(node) === true);
  }

  /** Asks the next peer about the live members that this one has no stream to. */
  ask(up: readonly NodeId[]): Effect[] {
    const nodes = up.filter((node) => !this.#streams.isReachable(node));
    const peers = this.#streams.reachable();
    const peer = peers[this.#turn++ % peers.length];
    if (nodes.length === 0 || peer === undefined) return [];
    return this.#streams.send(peer, "control", encodeFrame({ kind: "reach-want", nodes }));
  }

  answer(from: NodeId, nodes: readonly NodeId[]): Effect[] {
    const isReached = (node: NodeId): boolean => this.#streams.isReachable(node);
    const reached = nodes.filter(isReached);
    const unreached = nodes.filter((node) => !isReached(node));
    return this.#streams.send(from, "control", encodeFrame({ kind: "reach", reached, unreached }));
  }

  onAnswer(from: NodeId, answer: Answer): void {
    this.#answers.set(from, answer);
  }

  forgetPeer(peer: NodeId): void {
    this.#answers.delete(peer);
  }
}

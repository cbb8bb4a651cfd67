/**
 * Finds live members that no other member has a stream to: they answer datagrams, but their certificate has expired or
 * a port is closed. No member knows what they hold, so they delay forgetting tombstones like dead members, and are
 * evicted like those. The fault may also be our own. So a member without a stream to a live one asks the others in
 * turn:
 *
 *   reach-want ──►    do you have streams to these nodes?
 *   ◄── reach         to these yes, to those no
 */
import type { NodeId } from "@patina/base";
import { encodeFrame, type Frame } from "@patina/gossip";
import type { PeerStreams } from "./peer-streams.js";
import type { Effect } from "../protocol.js";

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
   * Live members that neither we nor any peer has a stream to. Empty if this member reaches no peer, since it cannot
   * tell.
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

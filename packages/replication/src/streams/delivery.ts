/**
 * Routes outgoing messages (frames), and keeps open the connections (streams) that the routes need. It decides which
 * members get a change directly and which through a relay, and chooses each frame's priority queue (lane).
 *
 * If sending a change would be too costly, the peer gets a `heads` frame instead. That frame has only each writer's
 * latest transaction number, and the peer then requests the transactions that it lacks.
 */
import { type Change, changeBytes, type Heads, must, type NodeId, type Rng } from "@patina/base";
import { encodeFrame, type Frame, type Interval, Topology } from "@patina/gossip";
import type { Member } from "@patina/membership";
import type { AgentConfig, Lane } from "../config.ts";
import type { PeerStreams } from "./peer-streams.ts";
import type { Effect } from "../protocol.ts";

/** The frames that make up a response to a request for changes. They share a lane, so that they arrive in order. */
const RESPONSE_FRAMES = new Set<Frame["kind"]>([
  "horizon",
  "forgotten",
  "settled",
  "repairing",
  "changes",
  "empty",
  "repaired",
  "piece",
]);

export class Delivery {
  readonly #config: AgentConfig;
  readonly #streams: PeerStreams;
  readonly #topology: Topology;
  readonly #rng: Rng;
  #streamPeers: ReadonlySet<NodeId> = new Set();

  constructor(self: NodeId, streams: PeerStreams, config: AgentConfig, rng: Rng) {
    this.#config = config;
    this.#streams = streams;
    this.#topology = new Topology(self, config.gossip);
    this.#rng = rng;
  }

  /** Whether this member keeps a stream to the node, or tries to. */
  keepsStreamTo(node: NodeId): boolean {
    return this.#streamPeers.has(node);
  }

  /** Only a large cluster sends changes through relays. */
  get isLargeCluster(): boolean {
    return this.#topology.isLarge;
  }

  /** Opens the streams that the topology needs, and releases the streams to live members that it no longer needs. */
  updateStreams(up: ReadonlyMap<NodeId, Member>, mayRelay: (node: NodeId) => boolean): Effect[] {
    this.#topology.update([...up.keys()], mayRelay);
    const previousPeers = this.#streamPeers;
    this.#streamPeers = new Set(this.#topology.streamPeers());
    const effects: Effect[] = [];
    for (const node of this.#streamPeers) {
      const address = up.get(node)?.address;
      if (address !== undefined) effects.push(...this.#streams.connect(node, address));
    }
    for (const node of previousPeers) {
      if (!this.#streamPeers.has(node) && up.has(node)) effects.push(...this.#streams.disconnectOutgoing(node));
    }
    return effects;
  }

  /**
   * Sends one frame. Frames for the same peer and lane that are sent with the same `begunMessages` set form a unit,
   * which the lane queues or drops as a whole. The set records which units already have their first frame.
   */
  sendFrame(to: NodeId, frame: Frame, begunMessages = new Set<string>()): Effect[] {
    const lane = RESPONSE_FRAMES.has(frame.kind) ? "repair" : "control";
    const isContinuation = begunMessages.has(lane + to);
    begunMessages.add(lane + to);
    return this.#streams.send(to, lane, encodeFrame(frame), isContinuation);
  }

  /** Sends this member's own changes to all members. `isUrgent` means that the changes include a deletion. */
  broadcast(changes: readonly Change[], isUrgent: boolean, isBusy = false): Effect[] {
    const lane: Lane = isUrgent ? "urgent" : "own";
    // A large cluster is divided into groups. This member's own group gets the changes directly. Every other group gets
    // them through two relays, in case one relay fails.
    const { direct, relays } = this.#topology.routes((node) => this.#streams.isReachable(node));
    const effects = this.#pushAll(direct, lane, changes);
    const isLargeBatch =
      changes.reduce((sum, change) => sum + changeBytes(change), 0) > this.#config.gossip.relayTwiceBytesMax;
    for (const { to, interval, isSecond } of relays) {
      // Using the second relay doubles the frames that every member receives. That is too costly for a large batch, or
      // for non-urgent changes in a busy cluster. The second relay then gets only a `heads` frame.
      if (isSecond && (isLargeBatch || (isBusy && !isUrgent)))
        effects.push(...this.#streams.sendHeads(to, encodeHeads(changes)));
      else effects.push(...this.#push(to, lane, encodeFrame({ kind: "relay", interval, changes }), changes));
    }
    return effects;
  }

  /** Passes changes on to the members that this relay serves, which are those whose hashed ids are in `interval`. */
  forward(changes: readonly Change[], interval: Interval): Effect[] {
    const nodes = this.#topology.relayTargets(interval, (node) => this.#streams.isReachable(node));
    return this.#pushAll(nodes, "relayed", changes);
  }

  /** Sends a `heads` frame to a few random members, so that they notice any changes that a relay has lost. */
  announceHeads(heads: Heads): Effect[] {
    const bytes = encodeFrame({ kind: "heads", heads });
    const reachable = this.#streams.reachable();
    const targets = new Set<NodeId>();
    while (targets.size < Math.min(this.#config.gossip.headsFanout, reachable.length))
      targets.add(must(this.#rng.pick(reachable), "a reachable member"));
    return [...targets].flatMap((node) => this.#streams.send(node, "control", bytes));
  }

  #pushAll(nodes: readonly NodeId[], lane: Lane, changes: readonly Change[]): Effect[] {
    if (nodes.length === 0) return [];
    const bytes = encodeFrame({ kind: "changes", changes });
    return nodes.flatMap((node) => this.#push(node, lane, bytes, changes));
  }

  /** Sends the encoded changes to a peer, or only a `heads` frame if the peer's send queue has overflowed. */
  #push(node: NodeId, lane: Lane, bytes: Uint8Array, changes: readonly Change[]): Effect[] {
    if (this.#streams.hasSendQueueOverflowed(node)) return this.#streams.sendHeads(node, encodeHeads(changes));
    return this.#streams.send(node, lane, bytes);
  }
}

function encodeHeads(changes: readonly Change[]): Uint8Array {
  const heads = new Map<string, number>();
  for (const { origin, version } of changes) heads.set(origin, Math.max(version, heads.get(origin) ?? 0));
  return encodeFrame({ kind: "heads", heads });
}

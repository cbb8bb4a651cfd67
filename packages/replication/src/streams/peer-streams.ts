/**
 * Manages the replication streams to the other members: dialling, greeting, reconnecting and queueing frames. Each
 * member dials the others, so a pair can have two streams, and each end prefers to send on the one that it opened.
 * A stream starts with a greeting (`hello`) that names the cluster and the node, and no other frame is read before it.
 *
 * The class has no sockets. It returns effects for the daemon to carry out, and the daemon reports back through the
 * `on…` methods. For example, `close` only returns a `close-stream` effect. The stream is forgotten, and its redial is
 * scheduled, when the daemon calls `onClosed`.
 *
 *   dialing ──opened: hello──► greeting ──hello──► ready ──closed──► (redial while the member is alive)
 *      └───────── too long ────────┴──► closed
 */
import { type ClusterId, must, type NodeId } from "@patina/base";
import { encodeFrame, type Frame, PROTOCOL, type ProcessStart } from "@patina/gossip";
import type { AgentConfig, Lane } from "../config.ts";
import { DialSchedule } from "./dial-schedule.ts";
import { findGreetingFault, type GreetingState, type Refused } from "./greeting-check.ts";
import { Lanes } from "./lanes.ts";
import type { Effect, StreamId } from "../protocol.ts";

interface Stream extends GreetingState {
  readonly id: StreamId;
  /** Whether this agent has rejected the stream, and ignores its frames. */
  isRefused: boolean;
  /** The address that an outgoing stream was dialled at. */
  address?: string;
  /** For how many calls of `onRound` an outgoing stream has been waiting for its greeting. */
  rounds?: number;
  /** The send queues, one for each priority. */
  readonly lanes: Lanes;
}

/** After this many rounds, a dial stops counting towards `dialsAtOnceMax`, so that hung members do not delay others. */
const DIAL_SLOT_ROUNDS = 2;
/** The maximum size of `#addressesWithoutListener`. Beyond it, the oldest entry is dropped. */
const REFUSING_MAX = 1024;

/** This process, as its greeting introduces it. */
export interface Self extends ProcessStart {
  readonly nodeId: NodeId;
}

export class PeerStreams {
  readonly #self: Self;
  readonly #cluster: ClusterId;
  readonly #config: AgentConfig;
  readonly #streams = new Map<StreamId, Stream>();
  /** The outgoing stream to each member, whether or not it is ready yet. */
  readonly #outgoingStreamIds = new Map<NodeId, StreamId>();
  /** The members to keep a stream to, with their order of dialling and their backoff. */
  readonly #schedule: DialSchedule;
  /** The addresses whose last dial ended with "connection refused". */
  readonly #addressesWithoutListener = new Set<string>();
  /** Caches the result of `reachable` until a stream becomes ready or closes. */
  #reachable: readonly NodeId[] | undefined;
  /** The number of streams that this agent has opened, which also numbers their ids. */
  #openedCount = 0;

  constructor(self: Self, cluster: ClusterId, config: AgentConfig) {
    this.#self = self;
    this.#cluster = cluster;
    this.#config = config;
    this.#schedule = new DialSchedule(config);
  }

  /** Members with a ready stream, in a stable order. */
  reachable(): readonly NodeId[] {
    if (this.#reachable !== undefined) return this.#reachable;
    const nodes = new Set<NodeId>();
    for (const { node, isReady } of this.#streams.values()) if (isReady && node !== undefined) nodes.add(node);
    return (this.#reachable = [...nodes].sort());
  }

  // Choosing which members to dial.

  /** Keeps a stream to a live member at this address. */
  connect(node: NodeId, address: string): Effect[] {
    const previousAddress = this.#schedule.wantedAddresses.get(node);
    this.#schedule.want(node, address);
    // If the address has changed, closing the old stream causes a redial at the new address.
    if (this.#outgoingStreamIds.has(node))
      return previousAddress === address ? [] : this.#closeOutgoingStream(node, "member moved");
    return this.#queueDials([node]);
  }

  /** Closes all streams to a member that is gone, whichever end opened them. */
  disconnect(node: NodeId): Effect[] {
    this.#schedule.forget(node);
    return [...this.#streams.values()].flatMap((it) => (it.node === node ? this.close(it.id, "member gone") : []));
  }

  /** Closes the outgoing stream to a live member, and stops redialling. Streams that the member opened stay open. */
  disconnectOutgoing(node: NodeId): Effect[] {
    this.#schedule.forget(node);
    return this.#closeOutgoingStream(node, "not needed");
  }

  /** Dials a member again once its backoff has passed. */
  redial(node: NodeId): Effect[] {
    this.#schedule.onRedialTimer(node);
    return this.#queueDials([node]);
  }

  /** Dials all missing streams without waiting for their backoff. */
  redialAll(): Effect[] {
    this.#schedule.resetAllBackoffs();
    return this.#queueDials(this.#schedule.wantedAddresses.keys());
  }

  /** Ages the pending dials, and starts waiting ones. The agent calls it periodically. */
  onRound(): Effect[] {
    for (const stream of this.#pendingDials()) stream.rounds = (stream.rounds ?? 0) + 1;
    return this.#startQueuedDials();
  }

  /** Dials an address once, whichever node answers there. */
  dialOnce(address: string): Effect[] {
    return this.#open(undefined, address);
  }

  // Greeting: the dialling end sends `hello` first, and the accepting end replies with its own.

  /** Handles a new connection, which this agent has either accepted (`in`) or dialled (`out`). */
  onOpened(id: StreamId, direction: "in" | "out", authenticatedNode?: NodeId): Effect[] {
    if (direction === "in") {
      this.#add(id, direction, undefined, authenticatedNode);
      return [this.#closeUnlessReadyInTime(id)];
    }
    const stream = this.#streams.get(id);
    if (stream === undefined) return [{ kind: "close-stream", stream: id, reason: "unwanted" }];
    stream.authenticatedNode = authenticatedNode;
    return this.#greet(stream);
  }

  /** Handles the timer that `#closeUnlessReadyInTime` has set. */
  onGreetingDue(id: StreamId): Effect[] {
    return this.#streams.get(id)?.isReady === false ? this.close(id, "no greeting") : [];
  }

  /** The node at the other end, once it has greeted. */
  nodeOf(id: StreamId): NodeId | undefined {
    const stream = this.#streams.get(id);
    return stream?.isReady === true ? stream.node : undefined;
  }

  /** Handles a greeting. `node` is set if the stream is now ready, and `refused` if the greeting was invalid. */
  onHello(
    id: StreamId,
    hello: Extract<Frame, { kind: "hello" }>,
  ): { effects: Effect[]; node?: NodeId; refused?: Refused } {
    const stream = this.#streams.get(id);
    if (stream === undefined) return { effects: [] };
    const fault = findGreetingFault(stream, hello, this.#self.nodeId, this.#cluster);
    if (fault !== undefined) return { effects: this.close(id, fault.reason), refused: fault };
    if (hello.node === this.#self.nodeId) {
      // The other end claims this node's id. The stream never becomes ready, but stays open, so that the two processes
      // can find out which of them started later.
      stream.hasOwnNodeId = true;
      return { effects: stream.direction === "in" ? this.#greet(stream) : [] };
    }
    return { effects: this.#markReady(stream, hello.node), node: hello.node };
  }

  #markReady(stream: Stream, node: NodeId): Effect[] {
    stream.node = node;
    stream.isReady = true;
    this.#reachable = undefined;
    // The greeting proves that an agent is listening at the member's address. An incoming stream has no address, so
    // look the address up.
    const address = stream.address ?? this.#schedule.wantedAddresses.get(node);
    if (address !== undefined) this.#addressesWithoutListener.delete(address);
    if (stream.direction === "in") return this.#greet(stream);
    this.#schedule.resetBackoff(node);
    // The completed dial frees a slot for the next queued one.
    return this.#startQueuedDials();
  }

  // Rejecting and closing. To reject a stream, one end calls `refuse`, and the other end then gets `onRefusedByPeer`.

  /**
   * Rejects a stream: ignores its frames from now on, and sends the reason. The other end is expected to close the
   * stream, because closing it here could lose the reason. A timer closes the stream if the other end does not.
   */
  refuse(id: StreamId, reasonFrame: Uint8Array): Effect[] {
    const stream = this.#streams.get(id);
    if (stream === undefined) return [];
    stream.isReady = false;
    stream.isRefused = true;
    this.#reachable = undefined;
    this.#postponeRedial(stream);
    stream.lanes.add("control", reasonFrame);
    return [...sendQueued(stream), this.#closeUnlessReadyInTime(id, this.#config.refusalTimeoutMs)];
  }

  hasOwnNodeId(id: StreamId): boolean {
    return this.#streams.get(id)?.hasOwnNodeId === true;
  }

  isRefusedByUs(id: StreamId): boolean {
    return this.#streams.get(id)?.isRefused === true;
  }

  /** Closes a stream that the other end has rejected, and delays the next dial, which would be rejected too. */
  onRefusedByPeer(id: StreamId, reason: string): Effect[] {
    const stream = this.#streams.get(id);
    if (stream !== undefined) this.#postponeRedial(stream);
    return this.close(id, reason);
  }

  close(id: StreamId, reason: string): Effect[] {
    return this.#streams.has(id) ? [{ kind: "close-stream", stream: id, reason }] : [];
  }

  /** Closes a stream only if it is incoming. An outgoing stream stays open, so that this end can read all frames. */
  closeIfIncoming(id: StreamId, reason: string): Effect[] {
    return this.#streams.get(id)?.direction === "in" ? this.close(id, reason) : [];
  }

  /**
   * Handles a closed stream. Schedules a redial if this agent opened the stream and still needs it. `foundNoListener`
   * means that the dial got TCP's ECONNREFUSED.
   */
  onClosed(id: StreamId, foundNoListener = false): { effects: Effect[]; node: NodeId | undefined } {
    const stream = this.#streams.get(id);
    this.#streams.delete(id);
    this.#reachable = undefined;
    if (stream === undefined) return { effects: [], node: undefined };
    const { node, address } = stream;
    if (address !== undefined && !stream.isReady) this.#noteFailedDial(address, foundNoListener);
    if (node === undefined || stream.direction === "in") return { effects: [], node };

    // This was our own stream to a member, so redialling is up to this agent.
    if (this.#outgoingStreamIds.get(node) === id) this.#outgoingStreamIds.delete(node);
    const queuedDials = this.#startQueuedDials();
    const isStillWanted = this.#schedule.wantedAddresses.has(node);
    if (!isStillWanted) {
      this.#schedule.resetBackoff(node); // If the member is wanted again later, its old failures should not count.
      return { effects: queuedDials, node };
    }
    const { wasFirstRedial, timers: redialTimers } = this.#schedule.onFailure(node);
    // Tell the failure detector if the first redial of a broken stream finds nothing listening. Later redials belong to
    // the same outage, and are not reported.
    const unreachableReport: Effect[] = foundNoListener && wasFirstRedial ? [{ kind: "unreachable", node }] : [];
    return { effects: [...unreachableReport, ...queuedDials, ...redialTimers], node };
  }

  // Sending. A member is "lagging" if its send queue has overflowed, so that no more changes are queued for it.

  /** Sends the next frames after this many bytes have left. `caughtUp` is the node if it was lagging until now. */
  onFlushed(id: StreamId, bytes: number): { effects: Effect[]; caughtUp: NodeId | undefined } {
    const stream = this.#streams.get(id);
    if (stream === undefined) return { effects: [], caughtUp: undefined };
    const hasCaughtUp = stream.lanes.onFlushed(bytes);
    return { effects: sendQueued(stream), caughtUp: hasCaughtUp ? stream.node : undefined };
  }

  hasSendQueueOverflowed(node: NodeId): boolean {
    return this.#readyStreamTo(node)?.lanes.isLagging === true;
  }

  /** Whether the last dial to this address got TCP's ECONNREFUSED, which suggests that no agent is listening. */
  foundNoListenerAt(address: string): boolean {
    return this.#addressesWithoutListener.has(address);
  }

  isReachable(node: NodeId): boolean {
    return this.#readyStreamTo(node) !== undefined;
  }

  /**
   * Sends a frame to the node. The frame is dropped if there is no stream or its queue (lane) is full. That is safe,
   * because the periodic comparison of versions recovers lost changes. Set `isContinuation` for all but the first frame
   * of a message, so that the message is queued or dropped as a whole.
   */
  send(node: NodeId, lane: Lane, bytes: Uint8Array, isContinuation = false): Effect[] {
    const stream = this.#readyStreamTo(node);
    if (stream === undefined) return [];
    const wasLagging = stream.lanes.isLagging;
    stream.lanes.add(lane, bytes, isContinuation);
    if (!wasLagging && stream.lanes.isLagging) return [{ kind: "event", event: { kind: "peer-lagging", peer: node } }];
    return sendQueued(stream);
  }

  /**
   * Sends a frame with each writer's latest transaction number (its head), which stands in for the changes themselves.
   * Skips the frame if control frames are already queued.
   */
  sendHeads(node: NodeId, bytes: Uint8Array): Effect[] {
    return this.#readyStreamTo(node)?.lanes.isIdle("control") === true ? this.send(node, "control", bytes) : [];
  }

  #readyStreamTo(node: NodeId): Stream | undefined {
    const dialedId = this.#outgoingStreamIds.get(node);
    const dialed = dialedId === undefined ? undefined : this.#streams.get(dialedId);
    if (dialed?.isReady === true) return dialed;
    for (const stream of this.#streams.values()) if (stream.node === node && stream.isReady) return stream;
    return undefined;
  }

  #greet(stream: Stream): Effect[] {
    const { nodeId: node, boot, address } = this.#self;
    stream.lanes.add("control", encodeFrame({ kind: "hello", protocol: PROTOCOL, cluster: this.#cluster, node }));
    stream.lanes.add("control", encodeFrame({ kind: "start", boot, address }));
    return sendQueued(stream);
  }

  // Dialling: a member waits in a queue until a slot is free, and its stream is then opened.

  #queueDials(nodes: Iterable<NodeId>): Effect[] {
    for (const node of nodes) if (!this.#outgoingStreamIds.has(node)) this.#schedule.enqueueIfWanted(node);
    return this.#startQueuedDials();
  }

  /**
   * Starts as many dials as `dialsAtOnceMax` allows. Without the limit, dozens of TLS handshakes on a busy host would
   * compete for the CPU and all time out together, and so would their retries.
   */
  #startQueuedDials(): Effect[] {
    if (this.#schedule.isQueueEmpty) return [];
    const recentDials = this.#pendingDials().filter(({ rounds = 0 }) => rounds < DIAL_SLOT_ROUNDS);
    const freeSlots = this.#config.dialsAtOnceMax - recentDials.length;
    if (freeSlots <= 0) return [];
    // A member that is already connected through an incoming stream can wait.
    const dialLast = new Set(this.reachable());
    return this.#schedule.dequeue(freeSlots, dialLast).flatMap((node) => {
      const address = must(this.#schedule.wantedAddresses.get(node), "the address of a waiting member");
      return this.#open(node, address);
    });
  }

  #pendingDials(): Stream[] {
    return [...this.#outgoingStreamIds.values()]
      .flatMap((id) => this.#streams.get(id) ?? [])
      .filter(({ isReady }) => !isReady);
  }

  /** Records whether a failed dial to this address ended with "connection refused". */
  #noteFailedDial(address: string, foundNoListener: boolean): void {
    if (!foundNoListener) return void this.#addressesWithoutListener.delete(address);
    this.#addressesWithoutListener.add(address);
    const [oldest = ""] = this.#addressesWithoutListener;
    if (this.#addressesWithoutListener.size > REFUSING_MAX) this.#addressesWithoutListener.delete(oldest);
  }

  /** Opens a stream to an address. If `node` is undefined, any member may answer. */
  #open(node: NodeId | undefined, address: string): Effect[] {
    const id = `out-${++this.#openedCount}`;
    const stream = this.#add(id, "out", node, undefined);
    stream.address = address;
    if (node !== undefined) this.#outgoingStreamIds.set(node, id);
    return [{ kind: "open-stream", stream: id, node, address }, this.#closeUnlessReadyInTime(id)];
  }

  #add(id: StreamId, direction: "in" | "out", node: NodeId | undefined, authenticatedNode: NodeId | undefined): Stream {
    const lanes = new Lanes(this.#config);
    const stream = {
      id,
      direction,
      node,
      authenticatedNode,
      isReady: false,
      hasOwnNodeId: false,
      isRefused: false,
      lanes,
    };
    this.#streams.set(id, stream);
    return stream;
  }

  #postponeRedial({ node, direction }: Stream): void {
    if (node !== undefined && direction === "out") this.#schedule.useLongestBackoff(node);
  }

  /** Sets a timer that closes the stream unless it is ready. A hanging dial would otherwise never be retried. */
  #closeUnlessReadyInTime(stream: StreamId, afterMs = this.#config.greetingTimeoutMs): Effect {
    return { kind: "wake", afterMs, timer: { kind: "greeting", stream } };
  }

  #closeOutgoingStream(node: NodeId, reason: string): Effect[] {
    const id = this.#outgoingStreamIds.get(node);
    return id === undefined ? [] : this.close(id, reason);
  }
}

function sendQueued({ id, lanes }: Stream): Effect[] {
  return lanes.takeSendable().map((bytes) => ({ kind: "send", stream: id, bytes }));
}

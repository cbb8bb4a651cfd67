/**
 * Manages the replication streams to the other members: dialling, greeting, reconnecting and queueing frames. Each
 * member dials the others, and prefers to send on the stream that it opened. A stream starts with a greeting (`hello`)
 * that names the cluster, its generation and the node, and no other frame is read before that. The class has no
 * sockets; it returns effects for the daemon to carry out.
 *
 *   dialing ──opened: hello──► greeting ──hello──► ready ──closed──► (redial while the member is alive)
 *      └───────── too long ────────┴──► closed
 */
import { type ClusterId, must, type NodeId, sameCluster } from "@patina/base";
import {
  describeProtocol,
  encodeFrame,
  type Frame,
  haveCommonVersion,
  PROTOCOL,
  type ProcessStart,
} from "@patina/gossip";
import type { AgentConfig } from "../config.js";
import { type Lane, Lanes } from "./lanes.js";
import type { Effect, StreamFault, StreamId } from "../protocol.js";

interface Stream {
  readonly id: StreamId;
  readonly direction: "in" | "out";
  /** The node that was dialed, or that has greeted. */
  node: NodeId | undefined;
  /** The node that the transport has authenticated, if it can. */
  proven: NodeId | undefined;
  isReady: boolean;
  /** The other end has greeted with this node's own id (see `duplicate-self.ts`). The stream never becomes ready. */
  hasOwnNodeId: boolean;
  /** This agent has rejected the stream, and ignores its frames. */
  isRefused: boolean;
  /** The address that an outgoing stream was dialled at. */
  address?: string;
  /** For how many calls of `onRound` an outgoing stream has been waiting for its greeting. */
  rounds?: number;
  readonly lanes: Lanes;
}

/** If either end rejects a stream, the next dial is delayed as if this many dials had failed. */
const FAILURES_OF_REFUSED = 16;

/** After this many rounds, a dial stops counting towards `dialsAtOnceMax`, so that hung members do not delay others. */
const DIAL_SLOT_ROUNDS = 2;
/** The maximum size of `#refusing`. Beyond it, the oldest entry is dropped. */
const REFUSING_MAX = 1024;

/** This process, as its greeting introduces it. */
export interface Self extends ProcessStart {
  readonly nodeId: NodeId;
}

export interface Refused {
  readonly code: StreamFault;
  readonly reason: string;
}

export class PeerStreams {
  readonly #self: Self;
  readonly #cluster: ClusterId;
  readonly #config: AgentConfig;
  readonly #streams = new Map<StreamId, Stream>();
  /** The outgoing stream to each member, whether or not it is ready yet. */
  readonly #dialed = new Map<NodeId, StreamId>();
  /** Addresses of the members to keep a stream to. */
  readonly #wantedAddresses = new Map<NodeId, string>();
  /** Failed dials in a row, per member. */
  readonly #failures = new Map<NodeId, number>();
  /** Members with a pending redial. Each has one timer, however often it is dialed meanwhile. */
  readonly #redialing = new Set<NodeId>();
  /** The members that are waiting to be dialled, because too many dials are in progress. */
  readonly #dialQueue = new Set<NodeId>();
  /** The addresses whose last dial ended with "connection refused". */
  readonly #refusing = new Set<string>();
  /** Caches the result of `reachable` until a stream becomes ready or closes. */
  #reachable: readonly NodeId[] | undefined;
  /** The number of streams that this agent has opened, which also numbers their ids. */
  #openedCount = 0;

  constructor(self: Self, cluster: ClusterId, config: AgentConfig) {
    this.#self = self;
    this.#cluster = cluster;
    this.#config = config;
  }

  /** Members with a ready stream, in a stable order. */
  reachable(): readonly NodeId[] {
    if (this.#reachable !== undefined) return this.#reachable;
    const nodes = new Set<NodeId>();
    for (const { node, isReady } of this.#streams.values()) if (isReady && node !== undefined) nodes.add(node);
    return (this.#reachable = [...nodes].sort());
  }

  /** Keeps a stream to a live member at this address. */
  connect(node: NodeId, address: string): Effect[] {
    const previousAddress = this.#wantedAddresses.get(node);
    this.#wantedAddresses.set(node, address);
    // If the address has changed, closing the old stream causes a redial at the new address.
    if (this.#dialed.has(node)) return previousAddress === address ? [] : this.#closeDialed(node, "member moved");
    return this.#dial([node]);
  }

  /** The member is gone: closes all its streams, whichever end opened them. */
  disconnect(node: NodeId): Effect[] {
    this.#unwant(node);
    return [...this.#streams.values()].flatMap((it) => (it.node === node ? this.close(it.id, "member gone") : []));
  }

  /** Closes our stream to a live member that does not need one any more. Streams that it opened stay. */
  release(node: NodeId): Effect[] {
    this.#unwant(node);
    return this.#closeDialed(node, "not needed");
  }

  redial(node: NodeId): Effect[] {
    this.#redialing.delete(node);
    return this.#dial([node]);
  }

  /**
   * Dials all missing streams without waiting for their backoff. It is called when a dead member returns, because the
   * network path to other members may be working again too.
   */
  redialAll(): Effect[] {
    this.#failures.clear();
    return this.#dial(this.#wantedAddresses.keys());
  }

  /** Ages the pending dials, and starts waiting ones. Must be called every `markEveryMs`. */
  onRound(): Effect[] {
    for (const stream of this.#pendingDials()) stream.rounds = (stream.rounds ?? 0) + 1;
    return this.#dial([]);
  }

  /** Dials an address once, whichever node answers there. */
  dialOnce(address: string): Effect[] {
    return this.#open(undefined, address);
  }

  /**
   * Handles a new connection. The dialling end greets first. `proven` is the node that the transport has authenticated.
   */
  onOpened(id: StreamId, direction: "in" | "out", proven?: NodeId): Effect[] {
    if (direction === "in") {
      this.#add(id, direction, undefined, proven);
      return [this.#awaitGreeting(id)];
    }
    const stream = this.#streams.get(id);
    if (stream === undefined) return [{ kind: "close-stream", stream: id, reason: "unwanted" }];
    stream.proven = proven;
    return this.#greet(stream);
  }

  onGreetingDue(id: StreamId): Effect[] {
    return this.#streams.get(id)?.isReady === false ? this.close(id, "no greeting") : [];
  }

  /** The node at the other end, once it has greeted. */
  nodeOf(id: StreamId): NodeId | undefined {
    const stream = this.#streams.get(id);
    return stream?.isReady === true ? stream.node : undefined;
  }

  /** Handles a greeting. Returns the node if the stream is now ready, or the reason why it was rejected and closed. */
  onHello(
    id: StreamId,
    hello: Extract<Frame, { kind: "hello" }>,
  ): { effects: Effect[]; node?: NodeId; refused?: Refused } {
    const stream = this.#streams.get(id);
    if (stream === undefined) return { effects: [] };
    const refused = this.#whyRefuse(stream, hello);
    if (refused !== undefined) return { effects: this.close(id, refused.reason), refused };
    if (hello.node === this.#self.nodeId) {
      stream.hasOwnNodeId = true;
      return { effects: stream.direction === "in" ? this.#greet(stream) : [] };
    }
    stream.node = hello.node;
    stream.isReady = true;
    this.#reachable = undefined;
    // An agent is evidently listening there. An accepted stream has no address, so use the member's known one.
    this.#refusing.delete(stream.address ?? this.#wantedAddresses.get(hello.node) ?? "");
    if (stream.direction === "out") this.#failures.delete(hello.node);
    // An accepted stream returns the greeting. A completed dial frees a slot for the next queued one.
    return { effects: stream.direction === "in" ? this.#greet(stream) : this.#dial([]), node: hello.node };
  }

  /**
   * Stops reading from a stream, and sends the reason. Closing is left to the other end, because the reason might be
   * lost if this end closed first. If the other end does not close the stream, it times out.
   */
  refuse(id: StreamId, reasonFrame: Uint8Array): Effect[] {
    const stream = this.#streams.get(id);
    if (stream === undefined) return [];
    stream.isReady = false;
    stream.isRefused = true;
    this.#reachable = undefined;
    this.#postponeRedial(stream);
    stream.lanes.add("control", reasonFrame);
    return [...sendQueued(stream), this.#awaitGreeting(id, this.#config.refusalTimeoutMs)];
  }

  hasOwnNodeId(id: StreamId): boolean {
    return this.#streams.get(id)?.hasOwnNodeId === true;
  }

  isRefused(id: StreamId): boolean {
    return this.#streams.get(id)?.isRefused === true;
  }

  /** Closes a stream that the other end has rejected, and delays the next dial, which would be rejected too. */
  onRefused(id: StreamId, reason: string): Effect[] {
    const stream = this.#streams.get(id);
    if (stream !== undefined) this.#postponeRedial(stream);
    return this.close(id, reason);
  }

  close(id: StreamId, reason: string): Effect[] {
    return this.#streams.has(id) ? [{ kind: "close-stream", stream: id, reason }] : [];
  }

  /** Closes a stream only if the other end opened it. The dialling end waits for that, so that it reads all frames. */
  closeAccepted(id: StreamId, reason: string): Effect[] {
    return this.#streams.get(id)?.direction === "in" ? this.close(id, reason) : [];
  }

  /**
   * Handles a closed stream. Schedules a redial if we opened it and still need it. Here, `isRefused` means that the
   * dial ended with "connection refused".
   */
  onClosed(id: StreamId, isRefused = false): { effects: Effect[]; node: NodeId | undefined } {
    const stream = this.#streams.get(id);
    this.#streams.delete(id);
    this.#reachable = undefined;
    if (stream?.address !== undefined && !stream.isReady) this.#noteDialed(stream.address, isRefused);
    const node = stream?.node;
    if (node === undefined || stream?.direction !== "out") return { effects: [], node };
    if (this.#dialed.get(node) === id) this.#dialed.delete(node);
    const queuedDials = this.#dial([]);
    if (!this.#wantedAddresses.has(node)) {
      this.#failures.delete(node);
      return { effects: queuedDials, node };
    }
    const failures = this.#failures.get(node) ?? 0;
    this.#failures.set(node, failures + 1);
    // Tell the failure detector once per outage, when the stream has broken and the first redial finds nothing
    // listening.
    const unreachableReport: Effect[] = isRefused && failures === 1 ? [{ kind: "unreachable", node }] : [];
    if (this.#redialing.has(node)) return { effects: [...unreachableReport, ...queuedDials], node };
    this.#redialing.add(node);
    const { redialMinMs, redialMaxMs } = this.#config;
    const afterMs = Math.min(redialMaxMs, redialMinMs * 2 ** Math.min(failures, FAILURES_OF_REFUSED));
    return {
      effects: [...unreachableReport, ...queuedDials, { kind: "wake", afterMs, timer: { kind: "redial", node } }],
      node,
    };
  }

  /** Sends the next frames after this many bytes have left. `caughtUp` is the node if it was lagging until now. */
  onFlushed(id: StreamId, bytes: number): { effects: Effect[]; caughtUp: NodeId | undefined } {
    const stream = this.#streams.get(id);
    if (stream === undefined) return { effects: [], caughtUp: undefined };
    const hasCaughtUp = stream.lanes.onFlushed(bytes);
    return { effects: sendQueued(stream), caughtUp: hasCaughtUp ? stream.node : undefined };
  }

  /** Whether the member's send queue has overflowed, so that no more changes are queued for it. */
  isLagging(node: NodeId): boolean {
    return this.#streamTo(node)?.lanes.isLagging === true;
  }

  /** Whether the last dial to this address was refused, which suggests that no agent is listening there. */
  hasRefused(address: string): boolean {
    return this.#refusing.has(address);
  }

  isReachable(node: NodeId): boolean {
    return this.#streamTo(node) !== undefined;
  }

  /**
   * Sends a frame to the node. The frame is dropped if there is no stream or its queue (lane) is full. That is safe,
   * because the periodic comparison of versions recovers lost changes.
   */
  send(node: NodeId, lane: Lane, bytes: Uint8Array, isContinuation = false): Effect[] {
    const stream = this.#streamTo(node);
    if (stream === undefined) return [];
    const wasLagging = stream.lanes.isLagging;
    stream.lanes.add(lane, bytes, isContinuation);
    if (!wasLagging && stream.lanes.isLagging) return [{ kind: "event", event: { kind: "peer-lagging", peer: node } }];
    return sendQueued(stream);
  }

  /**
   * Sends a `heads` frame (the latest version numbers) in place of changes, unless control frames are already queued.
   */
  sendHeads(node: NodeId, bytes: Uint8Array): Effect[] {
    return this.#streamTo(node)?.lanes.isIdle("control") === true ? this.send(node, "control", bytes) : [];
  }

  #streamTo(node: NodeId): Stream | undefined {
    const dialed = this.#streams.get(this.#dialed.get(node) ?? "");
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

  #unwant(node: NodeId): void {
    this.#wantedAddresses.delete(node);
    this.#failures.delete(node);
    this.#dialQueue.delete(node);
  }

  /**
   * Queues these members, and starts as many queued dials as `dialsAtOnceMax` allows. An empty list just advances the
   * queue. Without the limit, dozens of TLS handshakes on a busy host would compete for the CPU and all time out
   * together, and so would their retries.
   */
  #dial(nodes: Iterable<NodeId>): Effect[] {
    for (const node of nodes) if (this.#wantedAddresses.has(node) && !this.#dialed.has(node)) this.#dialQueue.add(node);
    if (this.#dialQueue.size === 0) return [];
    const unanswered = this.#pendingDials().filter(({ rounds = 0 }) => rounds < DIAL_SLOT_ROUNDS);
    const freeSlots = Math.max(0, this.#config.dialsAtOnceMax - unanswered.length);
    if (freeSlots === 0) return [];
    // Members that have already dialled this agent come last. Among the rest, those with the fewest failures come
    // first.
    const reachable = new Set(this.reachable());
    const rank = (node: NodeId): number => (reachable.has(node) ? Number.MAX_VALUE : (this.#failures.get(node) ?? 0));
    const next = [...this.#dialQueue].sort((a, b) => rank(a) - rank(b)).slice(0, freeSlots);
    return next.flatMap((node) => {
      this.#dialQueue.delete(node);
      const effects = this.#open(node, must(this.#wantedAddresses.get(node), "the address of a waiting member"));
      // This is the id that `#open` has just assigned.
      this.#dialed.set(node, `out-${this.#openedCount}`);
      return effects;
    });
  }

  #pendingDials(): Stream[] {
    return [...this.#dialed.values()].flatMap((id) => this.#streams.get(id) ?? []).filter(({ isReady }) => !isReady);
  }

  /** Records whether a failed dial to this address ended with "connection refused". */
  #noteDialed(address: string, isRefused: boolean): void {
    if (!isRefused) return void this.#refusing.delete(address);
    this.#refusing.add(address);
    const [oldest = ""] = this.#refusing;
    if (this.#refusing.size > REFUSING_MAX) this.#refusing.delete(oldest);
  }

  /** Opens a stream to an address. If `node` is undefined, any member may answer. */
  #open(node: NodeId | undefined, address: string): Effect[] {
    const id = `out-${++this.#openedCount}`;
    this.#add(id, "out", node, undefined).address = address;
    return [{ kind: "open-stream", stream: id, node, address }, this.#awaitGreeting(id)];
  }

  #add(id: StreamId, direction: "in" | "out", node: NodeId | undefined, proven: NodeId | undefined): Stream {
    const lanes = new Lanes(this.#config);
    const stream = { id, direction, node, proven, isReady: false, hasOwnNodeId: false, isRefused: false, lanes };
    this.#streams.set(id, stream);
    return stream;
  }

  #postponeRedial({ node, direction }: Stream): void {
    if (node !== undefined && direction === "out") this.#failures.set(node, FAILURES_OF_REFUSED);
  }

  /** Sets the greeting timeout. Without it, an address that hangs or is not a member would never be dialled again. */
  #awaitGreeting(stream: StreamId, afterMs = this.#config.greetingTimeoutMs): Effect {
    return { kind: "wake", afterMs, timer: { kind: "greeting", stream } };
  }

  #closeDialed(node: NodeId, reason: string): Effect[] {
    const id = this.#dialed.get(node);
    return id === undefined ? [] : this.close(id, reason);
  }

  #whyRefuse(stream: Stream, hello: Extract<Frame, { kind: "hello" }>): Refused | undefined {
    const { name, generation } = hello.cluster;
    if (!haveCommonVersion(PROTOCOL, hello.protocol)) {
      const reason = `it speaks ${describeProtocol(hello.protocol)}, and this member ${describeProtocol(PROTOCOL)}`;
      return { code: "other-release", reason };
    }
    if (!sameCluster(hello.cluster, this.#cluster)) {
      const code = name === this.#cluster.name ? "other-generation" : "foreign-cluster";
      return { code, reason: `cluster ${name} generation ${generation} is not ours` };
    }
    if (stream.proven !== undefined && stream.proven !== hello.node) {
      return { code: "wrong-node", reason: "its certificate names another node" };
    }
    if (hello.node === this.#self.nodeId && stream.node !== undefined) {
      return { code: "own-node", reason: "this agent's own node id answers at another member's address" };
    }
    if (stream.isReady || stream.hasOwnNodeId) return { code: "second-greeting", reason: "a second greeting" };
    if (stream.direction === "out" && stream.node !== undefined && stream.node !== hello.node) {
      return { code: "wrong-node", reason: "another node answers at this address" };
    }
    return undefined;
  }
}

function sendQueued({ id, lanes }: Stream): Effect[] {
  return lanes.takeSendable().map((bytes) => ({ kind: "send", stream: id, bytes }));
}

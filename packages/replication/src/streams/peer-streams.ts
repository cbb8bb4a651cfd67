/**
 * Streams to the other members. Each member dials the others and sends on the stream that it opened. Answers return on
 * the stream of their question. Before the greeting with cluster, generation and node, no other frame is read.
 *
 *   dialing ──opened: hello──► greeting ──hello──► ready ──closed──► (redial while the member is alive)
 *      └───────── too long ────────┴──► closed
 */
import { type ClusterId, must, type NodeId, sameCluster } from "@patina/base";
import { describeProtocol, encodeFrame, type Frame, haveCommonVersion, PROTOCOL, type Start } from "@patina/gossip";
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
  /** The other end has greeted with this node's own id: see `namesakes.ts`. The stream never becomes ready. */
  isNamesake: boolean;
  /** Its frames are no longer read. */
  isRefused: boolean;
  /** Of a dial: where it went, and the rounds that it has been unanswered. */
  address?: string;
  rounds?: number;
  readonly lanes: Lanes;
}

/** A refusal, by either end, delays the next dial as much as this many failed ones. */
const FAILURES_OF_REFUSED = 16;

/** A dial gives up its place after so many rounds of marks, so that hung members do not delay the calls to others. */
const PLACE_ROUNDS = 2;
/** Beyond this, the address that refused longest ago is forgotten. */
const REFUSING_MAX = 1024;

/** This process, as its greeting introduces it. */
export interface Self extends Start {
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
  readonly #dialed = new Map<NodeId, StreamId>();
  /** Addresses of the members to keep a stream to. */
  readonly #wanted = new Map<NodeId, string>();
  /** Failed dials in a row, per member. */
  readonly #failures = new Map<NodeId, number>();
  /** Members with a pending redial. Each has one timer, however often it is dialed meanwhile. */
  readonly #redialing = new Set<NodeId>();
  /** Members whose dial waits for a free place, in the order of their arrival. */
  readonly #waiting = new Set<NodeId>();
  readonly #refusing = new Set<string>();
  /** The result of `reachable`, until a stream becomes ready or ends. */
  #reachable: readonly NodeId[] | undefined;
  #opened = 0;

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
    const before = this.#wanted.get(node);
    this.#wanted.set(node, address);
    if (this.#dialed.has(node)) return before === address ? [] : this.#closeDialed(node, "member moved");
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
   * Dials all missing streams without a pause. A member has returned from the dead, so the path to others may work again, too.
   */
  redialAll(): Effect[] {
    this.#failures.clear();
    return this.#dial(this.#wanted.keys());
  }

  /** Call it with each round of marks. */
  onRound(): Effect[] {
    for (const stream of this.#unanswered()) stream.rounds = (stream.rounds ?? 0) + 1;
    return this.#dial([]);
  }

  /** Dials an address once, whichever node answers there. */
  dialOnce(address: string): Effect[] {
    return this.#open(undefined, address);
  }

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

  /** Handles a greeting. Returns the node if the stream is ready now, or the reason why it was refused and closed. */
  onHello(
    id: StreamId,
    hello: Extract<Frame, { kind: "hello" }>,
  ): { effects: Effect[]; node?: NodeId; refused?: Refused } {
    const stream = this.#streams.get(id);
    if (stream === undefined) return { effects: [] };
    const refused = this.#whyRefuse(stream, hello);
    if (refused !== undefined) return { effects: this.close(id, refused.reason), refused };
    if (hello.node === this.#self.nodeId) {
      stream.isNamesake = true;
      return { effects: stream.direction === "in" ? this.#greet(stream) : [] };
    }
    stream.node = hello.node;
    stream.isReady = true;
    this.#reachable = undefined;
    this.#refusing.delete(stream.address ?? this.#wanted.get(hello.node) ?? "");
    if (stream.direction === "out") this.#failures.delete(hello.node);
    return { effects: stream.direction === "in" ? this.#greet(stream) : this.#dial([]), node: hello.node };
  }

  /**
   * Stops reading from a stream and sends the reason. The other end then closes the stream: if we closed it, the reason
   * might get lost. If it stays open, it is closed like a stream without a greeting.
   */
  refuse(id: StreamId, why: Uint8Array): Effect[] {
    const stream = this.#streams.get(id);
    if (stream === undefined) return [];
    [stream.isReady, stream.isRefused] = [false, true];
    this.#reachable = undefined;
    this.#postpone(stream);
    stream.lanes.add("control", why);
    return [...leaving(stream), this.#awaitGreeting(id, this.#config.refusalTimeoutMs)];
  }

  isNamesake(id: StreamId): boolean {
    return this.#streams.get(id)?.isNamesake === true;
  }

  isRefused(id: StreamId): boolean {
    return this.#streams.get(id)?.isRefused === true;
  }

  /** The other end has refused us, and would do so on a new stream as well. */
  onRefused(id: StreamId, reason: string): Effect[] {
    const stream = this.#streams.get(id);
    if (stream !== undefined) this.#postpone(stream);
    return this.close(id, reason);
  }

  close(id: StreamId, reason: string): Effect[] {
    return this.#streams.has(id) ? [{ kind: "close-stream", stream: id, reason }] : [];
  }

  /** Closes a stream that the other end opened. The end that dialed waits, so that it reads everything. */
  closeAccepted(id: StreamId, reason: string): Effect[] {
    return this.#streams.get(id)?.direction === "in" ? this.close(id, reason) : [];
  }

  /** Handles a closed stream. Schedules a redial if we opened it and still need it. */
  onClosed(id: StreamId, isRefused = false): { effects: Effect[]; node: NodeId | undefined } {
    const stream = this.#streams.get(id);
    this.#streams.delete(id);
    this.#reachable = undefined;
    if (stream?.address !== undefined && !stream.isReady) this.#noteDialed(stream.address, isRefused);
    const node = stream?.node;
    if (node === undefined || stream?.direction !== "out") return { effects: [], node };
    if (this.#dialed.get(node) === id) this.#dialed.delete(node);
    const next = this.#dial([]);
    if (!this.#wanted.has(node)) {
      this.#failures.delete(node);
      return { effects: next, node };
    }
    const failures = this.#failures.get(node) ?? 0;
    this.#failures.set(node, failures + 1);
    // Reported once per outage: the stream broke, and the first redial found nothing listening.
    const lost: Effect[] = isRefused && failures === 1 ? [{ kind: "unreachable", node }] : [];
    if (this.#redialing.has(node)) return { effects: [...lost, ...next], node };
    this.#redialing.add(node);
    const { redialMinMs, redialMaxMs } = this.#config;
    const afterMs = Math.min(redialMaxMs, redialMinMs * 2 ** Math.min(failures, FAILURES_OF_REFUSED));
    return { effects: [...lost, ...next, { kind: "wake", afterMs, timer: { kind: "redial", node } }], node };
  }

  /** Sends the next frames after this many bytes have left. `caughtUp` is the node if it was lagging until now. */
  onFlushed(id: StreamId, bytes: number): { effects: Effect[]; caughtUp: NodeId | undefined } {
    const stream = this.#streams.get(id);
    if (stream === undefined) return { effects: [], caughtUp: undefined };
    const hasCaughtUp = stream.lanes.onFlushed(bytes);
    return { effects: leaving(stream), caughtUp: hasCaughtUp ? stream.node : undefined };
  }

  /** Whether the member's queue is so long that more frames would only arrive later. */
  isLagging(node: NodeId): boolean {
    return this.#streamTo(node)?.lanes.isLagging === true;
  }

  /** Whether the host at this address has answered the last dial by saying that no agent listens. */
  hasRefused(address: string): boolean {
    return this.#refusing.has(address);
  }

  isReachable(node: NodeId): boolean {
    return this.#streamTo(node) !== undefined;
  }

  /**
   * Sends on the best stream to the node. Does nothing without a stream or with a full lane: anti-entropy makes up for
   * it.
   */
  send(node: NodeId, lane: Lane, bytes: Uint8Array, isSequel = false): Effect[] {
    const stream = this.#streamTo(node);
    if (stream === undefined) return [];
    const wasLagging = stream.lanes.isLagging;
    stream.lanes.add(lane, bytes, isSequel);
    if (!wasLagging && stream.lanes.isLagging) return [{ kind: "event", event: { kind: "peer-lagging", peer: node } }];
    return leaving(stream);
  }

  /** Sends heads to a lagging member, unless some are waiting already. */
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
    return leaving(stream);
  }

  #unwant(node: NodeId): void {
    this.#wanted.delete(node);
    this.#failures.delete(node);
    this.#waiting.delete(node);
  }

  /**
   * Queues these members, and fills the free places. On a busy host, dozens of handshakes that share the processor would all run
   * out of time together, and so would their repetitions.
   */
  #dial(nodes: Iterable<NodeId>): Effect[] {
    for (const node of nodes) if (this.#wanted.has(node) && !this.#dialed.has(node)) this.#waiting.add(node);
    if (this.#waiting.size === 0) return [];
    const unanswered = this.#unanswered().filter(({ rounds = 0 }) => rounds < PLACE_ROUNDS);
    const free = Math.max(0, this.#config.dialsAtOnceMax - unanswered.length);
    if (free === 0) return [];
    // Members that have dialed us can wait longest. Among the others, those that did not answer before come last.
    const reachable = new Set(this.reachable());
    const rank = (node: NodeId): number => (reachable.has(node) ? Number.MAX_VALUE : (this.#failures.get(node) ?? 0));
    const next = [...this.#waiting].sort((a, b) => rank(a) - rank(b)).slice(0, free);
    return next.flatMap((node) => {
      this.#waiting.delete(node);
      const effects = this.#open(node, must(this.#wanted.get(node), "the address of a waiting member"));
      this.#dialed.set(node, `out-${this.#opened}`);
      return effects;
    });
  }

  #unanswered(): Stream[] {
    return [...this.#dialed.values()].flatMap((id) => this.#streams.get(id) ?? []).filter(({ isReady }) => !isReady);
  }

  #noteDialed(address: string, isRefused: boolean): void {
    if (!isRefused) return void this.#refusing.delete(address);
    const [oldest = ""] = this.#refusing.add(address);
    if (this.#refusing.size > REFUSING_MAX) this.#refusing.delete(oldest);
  }

  #open(node: NodeId | undefined, address: string): Effect[] {
    const id = `out-${++this.#opened}`;
    this.#add(id, "out", node, undefined).address = address;
    return [{ kind: "open-stream", stream: id, node, address }, this.#awaitGreeting(id)];
  }

  #add(id: StreamId, direction: "in" | "out", node: NodeId | undefined, proven: NodeId | undefined): Stream {
    const lanes = new Lanes(this.#config);
    const stream = { id, direction, node, proven, isReady: false, isNamesake: false, isRefused: false, lanes };
    this.#streams.set(id, stream);
    return stream;
  }

  #postpone({ node, direction }: Stream): void {
    if (node !== undefined && direction === "out") this.#failures.set(node, FAILURES_OF_REFUSED);
  }

  /** The other end may hang, or not be a member at all. Without a timeout, it would never be dialed again. */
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
    if (stream.isReady || stream.isNamesake) return { code: "second-greeting", reason: "a second greeting" };
    if (stream.direction === "out" && stream.node !== undefined && stream.node !== hello.node) {
      return { code: "wrong-node", reason: "another node answers at this address" };
    }
    return undefined;
  }
}

function leaving({ id, lanes }: Stream): Effect[] {
  return lanes.leaving().map((bytes) => ({ kind: "send", stream: id, bytes }));
}

/**
 * Decodes each message (frame) that arrives on a connection (stream) of `Agent`, checks the sender, and passes the
 * frame to the component that handles it. A stream must begin with a `hello` frame, which identifies the sender.
 *
 * Two processes can claim one node id, for example after a host is cloned. Two kinds of frame settle the conflict:
 * `start` describes the sender's process, and `outlived` tells the receiver that a later process has the receiver's id.
 */
import { MalformedError, type NodeId, type Now } from "@patina/base";
import { decodeFrame, type Frame } from "@patina/gossip";
import type { AgentConfig } from "./config.ts";
import type { FreshnessMonitor } from "./freshness/freshness-monitor.ts";
import type { Joining } from "./joining.ts";
import type { PeerSelection } from "./peer-selection.ts";
import type { Effect, StreamFault, StreamId } from "./protocol.ts";
import type { Replica } from "./replica/replica.ts";
import type { ReplicaEffect } from "./replica/replica-effect.ts";
import type { DuplicatePeerDetector } from "./streams/duplicate-peer.ts";
import type { DuplicateSelfDetector } from "./streams/duplicate-self.ts";
import type { PeerStreams } from "./streams/peer-streams.ts";
import type { Reachability } from "./streams/reachability.ts";
import type { SupersededState } from "./streams/superseded-state.ts";

type FrameAfterHello = Exclude<ReturnType<typeof decodeFrame>, { kind: "hello" }>;

interface AgentParts {
  readonly config: AgentConfig;
  readonly streams: PeerStreams;
  readonly peers: PeerSelection;
  readonly duplicatePeers: DuplicatePeerDetector;
  readonly duplicateSelf: DuplicateSelfDetector;
  readonly supersededState: SupersededState;
  readonly reachability: Reachability;
  readonly freshnessMonitor: FreshnessMonitor;
  readonly joining: Joining;
  readonly replica: Replica;
}

/**
 * Callbacks into `Agent`. They are passed with each frame instead of being stored, because the model checker copies
 * agents, and a stored callback would still act on the original agent.
 */
interface AgentActions {
  /** Turns the replica's effects, which address members, into effects that address streams. */
  readonly routeReplicaEffects: (effects: readonly ReplicaEffect[]) => Effect[];
  /** Commits the writes deferred since a restart, if peers have now confirmed that the database is not an old copy. */
  readonly releaseWrites: () => Effect[];
}

export class FrameRouter {
  readonly #agent: AgentParts;

  constructor(agent: AgentParts) {
    this.#agent = agent;
  }

  onFrame(stream: StreamId, bytes: Uint8Array, now: Now, actions: AgentActions): Effect[] {
    const { config, streams } = this.#agent;
    let frame;
    try {
      frame = decodeFrame(bytes, config.gossip);
    } catch (thrown) {
      if (!(thrown instanceof MalformedError)) throw thrown;
      return this.#closeFaultyStream(stream, "malformed-frame", thrown.message);
    }
    if (frame.kind === "hello") return this.#onHello(stream, frame, now, actions);
    if (streams.isRefusedByUs(stream)) return []; // This agent has already rejected the stream.
    if (streams.hasOwnNodeId(stream)) return this.#onFrameFromOwnNodeId(stream, frame, now);
    const from = streams.nodeOf(stream);
    if (from !== undefined) return this.#onMemberFrame(from, stream, frame, now, actions);
    return this.#closeFaultyStream(stream, "no-greeting", `a ${frame.kind} frame before any greeting`);
  }

  #closeFaultyStream(stream: StreamId, code: StreamFault, reason: string): Effect[] {
    return [...this.#agent.streams.close(stream, reason), refusalEvent(stream, { code, reason })];
  }

  #onHello(stream: StreamId, hello: Extract<Frame, { kind: "hello" }>, now: Now, actions: AgentActions): Effect[] {
    const { streams, replica } = this.#agent;
    const { effects, node: connectedPeer, refused: refusal } = streams.onHello(stream, hello);
    if (refusal !== undefined) return [...effects, refusalEvent(stream, refusal)];
    if (connectedPeer === undefined) return effects; // The stream is not ready for replication.
    return [...effects, ...actions.routeReplicaEffects(replica.onPeerConnected(connectedPeer, now))];
  }

  /** Handles a frame from a process that claims this node's own id. Ignores all kinds except `start` and `outlived`. */
  #onFrameFromOwnNodeId(stream: StreamId, frame: FrameAfterHello, now: Now): Effect[] {
    const { duplicateSelf } = this.#agent;
    if (frame.kind === "start") return duplicateSelf.onStart(stream, frame, now);
    if (frame.kind !== "outlived") return [];
    // Watch the later process, so that this one can take the id back if that process exits.
    duplicateSelf.onLaterProcessReported(frame, now);
    return this.#onLaterProcessReported(stream, frame, now);
  }

  #onMemberFrame(from: NodeId, stream: StreamId, frame: FrameAfterHello, now: Now, actions: AgentActions): Effect[] {
    const { peers, duplicatePeers, reachability, freshnessMonitor, joining, replica } = this.#agent;
    const member = peers.member(from);
    if (frame.kind === "start") return duplicatePeers.onStart(stream, from, frame, member);
    if (frame.kind === "outlived") return this.#onLaterProcessReported(stream, frame, now);

    // `reach-want` asks "Which of these members can you reach?", and `reach` is the answer.
    if (frame.kind === "reach-want") return reachability.answer(from, frame.nodes);
    if (frame.kind === "reach") {
      reachability.onAnswer(from, frame);
      return [];
    }

    // The remaining frames tell the failure detector that the member is alive, unless an older process has sent them.
    const signOfLife = duplicatePeers.isSignOfLife(stream, member) ? peers.reportSignOfLife(from, now) : [];

    // `mark-want` measures lag by asking "What is your latest transaction?", and `mark` is the answer. A `lapses`
    // frame, which lists expired leases, may follow the answer.
    if (frame.kind === "mark-want") return [...signOfLife, ...freshnessMonitor.answer(from, frame, now)];
    if (frame.kind === "mark" || frame.kind === "lapses")
      return [...signOfLife, ...freshnessMonitor.onAnswer(from, frame, now)];

    // All remaining frames go to the replica, but other components look at some of them first.
    // `holdings` lists the peer's transactions. If this node wrote some of them but lacks them, it has lost its disk.
    if (frame.kind === "holdings" || frame.kind === "recent") joining.onHoldings(frame.holdings);
    // A piece of a snapshot shows that a lagging replica is making progress.
    if (frame.kind === "piece") freshnessMonitor.noteSnapshotPiece(now);
    const replicaEffects = actions.routeReplicaEffects(replica.onFrame(from, frame, now));
    return [...signOfLife, ...replicaEffects, ...actions.releaseWrites()];
  }

  /** Handles an `outlived` frame: records the later process, and notes that the peer has refused this stream. */
  #onLaterProcessReported(stream: StreamId, report: Extract<Frame, { kind: "outlived" }>, now: Now): Effect[] {
    const { streams, supersededState } = this.#agent;
    const { isThere: isStillRunning, ...laterProcess } = report;
    const events = supersededState.onLaterProcessReported(laterProcess, isStillRunning, now);
    return [
      ...streams.onRefusedByPeer(stream, "outlived"),
      ...events.map((event): Effect => ({ kind: "event", event })),
    ];
  }
}

export function refusalEvent(from: string, why: { readonly code?: StreamFault; readonly reason: string }): Effect {
  return { kind: "event", event: { kind: "refused", from, ...why } };
}

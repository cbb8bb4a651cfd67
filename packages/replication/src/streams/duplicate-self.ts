/**
 * Detects another process with this node's own id when there is no third member to report it, for example because every
 * host of a region was given the same certificate. Such processes meet because they all dial the seeds.
 *
 * The process that started later wins. The earlier process is superseded, and "watches" the winner by dialling it
 * regularly. If the winner stops responding, the superseded process restarts, which makes it the latest process.
 */
import type { Now } from "@patina/base";
import { encodeFrame, type ProcessStart } from "@patina/gossip";
import type { AgentConfig } from "../config.ts";
import { isLater } from "./duplicate-peer.ts";
import type { PeerStreams } from "./peer-streams.ts";
import type { AgentEvent, Effect, StreamId } from "../protocol.ts";
import type { SupersededState } from "./superseded-state.ts";

/** The winner counts as gone after this many dials without an answer. */
const UNANSWERED_MAX = 5;

export class DuplicateSelfDetector {
  readonly #self: ProcessStart;
  readonly #config: AgentConfig;
  readonly #streams: PeerStreams;
  /** Records that this process is superseded, so that the agent stops accepting writes. */
  readonly #supersededState: SupersededState;
  /** The winner that this process watches, with the time of the last dial and the number of unanswered dials. */
  #laterProcess: { readonly start: ProcessStart; dialedMs: number; unanswered: number } | undefined;

  constructor(self: ProcessStart, streams: PeerStreams, supersededState: SupersededState, config: AgentConfig) {
    this.#self = self;
    this.#streams = streams;
    this.#supersededState = supersededState;
    this.#config = config;
  }

  /** Handles the introduction of a process with this node's id. Its `boot` number is based on its start time. */
  onStart(stream: StreamId, { boot, address }: ProcessStart, now: Now): Effect[] {
    const start = { boot, address };
    if (boot === this.#self.boot && address === this.#self.address) {
      return this.#streams.close(stream, "it is this agent itself"); // The agent's own address can be among the seeds.
    }
    // If the other process started later, this call marks the local one as superseded.
    const events = this.#supersededState.onDuplicateConnected(start, now);
    const isOlderThanWatched = this.#laterProcess !== undefined && isLater(this.#laterProcess.start, start);
    // Watch only the latest process. If the watched process itself has answered, this call resets `unanswered`.
    if (!isOlderThanWatched) this.#watchIfCredible(start, now);
    const reason = `another agent with this node's id runs at ${address}`;
    const refused: AgentEvent = { kind: "refused", from: stream, code: "own-node", reason };
    const closingEffects = this.#endStream(stream, start, reason);
    return [...closingEffects, ...[refused, ...events].map((event): Effect => ({ kind: "event", event }))];
  }

  /** Ends the connection to the other process, first telling it about the winner if that is a third process. */
  #endStream(stream: StreamId, duplicate: ProcessStart, reason: string): Effect[] {
    const latest = this.#supersededState.supersededBy;
    if (latest !== undefined && isLater(latest, duplicate)) {
      // Suppose that A, B and C started in that order. This process is B, and has lost to C, so it refers A to C.
      const laterProcessIsRunning = encodeFrame({ kind: "outlived", ...latest, isThere: true });
      return this.#streams.refuse(stream, laterProcessIsRunning);
    }
    // Only the end that accepted the stream closes it, so that the dialling end gets to read all frames.
    return this.#streams.closeIfIncoming(stream, reason);
  }

  /** Handles a referral: "a later process runs at this address". Watches that process if it is the latest known. */
  onLaterProcessReported({ boot, address }: ProcessStart, now: Now): void {
    const start = { boot, address };
    if (this.#laterProcess === undefined || isLater(start, this.#laterProcess.start)) this.#watchIfCredible(start, now);
  }

  /** Dials the winner again if a dial is due, or takes over if the winner is gone. */
  onRound({ monotonicMs }: Now): Effect[] {
    const later = this.#laterProcess;
    if (later === undefined || monotonicMs - later.dialedMs < this.#config.dialSeedEveryMs) return [];
    if (later.unanswered === UNANSWERED_MAX) {
      this.#laterProcess = undefined;
      // Unlike the frame of the same name, this event stays local. It restarts the agent with a higher boot number.
      return [{ kind: "event", event: { kind: "outlived", boot: later.start.boot } }];
    }
    later.dialedMs = monotonicMs;
    later.unanswered++;
    return this.#streams.dialOnce(later.start.address);
  }

  /** Starts watching a process if it is a credible winner: it started after this process, but not in the future. */
  #watchIfCredible(start: ProcessStart, now: Now): void {
    if (!this.#supersededState.isCredible(start, now)) return;
    this.#laterProcess = { start, dialedMs: now.monotonicMs, unanswered: 0 };
  }
}

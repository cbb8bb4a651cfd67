/**
 * Detects another process with this node's own id when there is no third member to report it, for example because every
 * host of a region was given the same certificate. Such processes meet because they all dial the seeds.
 *
 * The process that started later wins. The earlier one is superseded: it stops accepting writes, and keeps dialling the
 * winner. If the winner stops responding, the superseded process restarts and takes over.
 */
import type { Now } from "@patina/base";
import { encodeFrame, type ProcessStart } from "@patina/gossip";
import type { AgentConfig } from "../config.js";
import { isLater } from "./duplicate-peer.js";
import type { PeerStreams } from "./peer-streams.js";
import type { AgentEvent, Effect, StreamId } from "../protocol.js";
import type { SupersededState } from "./superseded-state.js";

/** The later process counts as gone after this many dials without an answer. */
const UNANSWERED_MAX = 5;

export class DuplicateSelfDetector {
  readonly #self: ProcessStart;
  readonly #config: AgentConfig;
  readonly #streams: PeerStreams;
  /** Records that this process has lost, and to whom. It does no dialling, and also takes other members' reports. */
  readonly #supersededState: SupersededState;
  /** The winner that this process keeps dialling. Undefined while no later process is known. */
  #laterProcess: { readonly start: ProcessStart; dialedMs: number; unanswered: number } | undefined;

  constructor(self: ProcessStart, streams: PeerStreams, supersededState: SupersededState, config: AgentConfig) {
    this.#self = self;
    this.#streams = streams;
    this.#supersededState = supersededState;
    this.#config = config;
  }

  /** A process with this node's id has introduced itself. Its `boot` number is based on its start time. */
  onStart(stream: StreamId, { boot, address }: ProcessStart, now: Now): Effect[] {
    const start = { boot, address };
    if (boot === this.#self.boot && address === this.#self.address) {
      return this.#streams.close(stream, "it is this agent itself"); // The agent's own address can be among the seeds.
    }
    // If the other process started later, this call marks the local one as superseded.
    const events = this.#supersededState.onMet(start, now);
    const isOlderThanWatched = this.#laterProcess !== undefined && isLater(this.#laterProcess.start, start);
    // Only the latest process is watched. Meeting the same one again resets its count of unanswered dials.
    if (!isOlderThanWatched) this.#watchIfLater(start, now);
    const reason = `another agent with this node's id runs at ${address}`;
    const refused: AgentEvent = { kind: "refused", from: stream, code: "own-node", reason };
    const closingEffects = this.#endStream(stream, start, reason);
    return [...closingEffects, ...[refused, ...events].map((event): Effect => ({ kind: "event", event }))];
  }

  /** Ends the connection to the other process, first telling it about the winner if that is a third process. */
  #endStream(stream: StreamId, duplicate: ProcessStart, reason: string): Effect[] {
    const latest = this.#supersededState.supersededBy;
    if (latest !== undefined && isLater(latest, duplicate)) {
      // For example, A, B and C started in that order. We are B and have lost to C, so we refer A to C.
      const laterProcessIsRunning = encodeFrame({ kind: "outlived", ...latest, isThere: true });
      return this.#streams.refuse(stream, laterProcessIsRunning);
    }
    // Only the end that accepted the stream closes it, so that the dialling end gets to read all frames.
    return this.#streams.closeAccepted(stream, reason);
  }

  /** The receiving side of the frame above: A learns of C, and watches C instead of B. */
  onOutlived({ boot, address }: ProcessStart, now: Now): void {
    const start = { boot, address };
    if (this.#laterProcess === undefined || isLater(start, this.#laterProcess.start)) this.#watchIfLater(start, now);
  }

  /** Dials the later process again if it is time, or reports that it is gone. */
  onRound({ monotonicMs }: Now): Effect[] {
    const later = this.#laterProcess;
    if (later === undefined || monotonicMs - later.dialedMs < this.#config.dialSeedEveryMs) return [];
    if (later.unanswered === UNANSWERED_MAX) {
      this.#laterProcess = undefined;
      // The winner is gone, so take over. This event, unlike the `outlived` frame, is not sent to anyone: it makes
      // the daemon restart this agent with a boot number above the winner's.
      return [{ kind: "event", event: { kind: "outlived", boot: later.start.boot } }];
    }
    later.dialedMs = monotonicMs;
    later.unanswered++;
    return this.#streams.dialOnce(later.start.address);
  }

  /** Starts watching a process if its start is "credible": later than this process's own, and not in the future. */
  #watchIfLater(start: ProcessStart, now: Now): void {
    if (!this.#supersededState.isCredible(start, now)) return;
    this.#laterProcess = { start, dialedMs: now.monotonicMs, unanswered: 0 };
  }
}

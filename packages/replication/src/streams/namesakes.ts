/**
 * Detects another process with this node's own id when there is no third member to report it, for example because every
 * host of a region was given the same certificate. Such processes meet because they all dial the seeds. The one that
 * started later supersedes the other, which then stops accepting writes.
 *
 *   later ──hello, start──► earlier        the earlier process is superseded at once
 *   later ◄──hello, start── earlier
 *   later ◄──outlived────── earlier        only if it knows an even later process
 *
 * The superseded process keeps dialling the later one. If that stops responding, the superseded process is restarted
 * with a higher boot number, and takes over.
 */
import type { Now } from "@patina/base";
import { encodeFrame, type Start } from "@patina/gossip";
import type { AgentConfig } from "../config.js";
import { isLater } from "./name-conflict.js";
import type { PeerStreams } from "./peer-streams.js";
import type { AgentEvent, Effect, StreamId } from "../protocol.js";
import type { SelfConflict } from "./self-conflict.js";

/** The later process counts as gone after this many dials without an answer. */
const UNANSWERED_MAX = 5;

export class Namesakes {
  readonly #self: Start;
  readonly #config: AgentConfig;
  readonly #streams: PeerStreams;
  readonly #selfConflict: SelfConflict;
  /** The latest process that this one has met or heard of. */
  #later: { readonly start: Start; dialedMs: number; unanswered: number } | undefined;

  constructor(self: Start, streams: PeerStreams, selfConflict: SelfConflict, config: AgentConfig) {
    this.#self = self;
    this.#streams = streams;
    this.#selfConflict = selfConflict;
    this.#config = config;
  }

  /** Handles the `start` frame of a process that has greeted with this node's id. */
  onStart(stream: StreamId, { boot, address }: Start, now: Now): Effect[] {
    const start = { boot, address };
    if (boot === this.#self.boot && address === this.#self.address) {
      return this.#streams.close(stream, "it is this agent itself"); // The agent's own address can be among the seeds.
    }
    const events = this.#selfConflict.onMet(start, now);
    const { supersededBy } = this.#selfConflict;
    if (this.#later === undefined || !isLater(this.#later.start, start)) this.#follow(start, now);
    const reason = `another agent with this node's id runs at ${address}`;
    const refused: AgentEvent = { kind: "refused", from: stream, code: "own-node", reason };
    const end =
      supersededBy !== undefined && isLater(supersededBy, start)
        ? this.#streams.refuse(stream, encodeFrame({ kind: "outlived", ...supersededBy, isThere: true }))
        : this.#streams.closeAccepted(stream, reason);
    return [...end, ...[refused, ...events].map((event): Effect => ({ kind: "event", event }))];
  }

  /** Handles a duplicate's report of an even later process. This process then dials that one directly. */
  onOutlived({ boot, address }: Start, now: Now): void {
    const start = { boot, address };
    if (this.#later === undefined || isLater(start, this.#later.start)) this.#follow(start, now);
  }

  /** Dials the later process again if it is time, or reports that it is gone. */
  onRound({ monotonicMs }: Now): Effect[] {
    const later = this.#later;
    if (later === undefined || monotonicMs - later.dialedMs < this.#config.dialSeedEveryMs) return [];
    if (later.unanswered === UNANSWERED_MAX) {
      this.#later = undefined;
      return [{ kind: "event", event: { kind: "outlived", boot: later.start.boot } }];
    }
    later.dialedMs = monotonicMs;
    later.unanswered++;
    return this.#streams.dialOnce(later.start.address);
  }

  #follow(start: Start, now: Now): void {
    if (!this.#selfConflict.isCredible(start, now)) return;
    this.#later = { start, dialedMs: now.monotonicMs, unanswered: 0 };
  }
}

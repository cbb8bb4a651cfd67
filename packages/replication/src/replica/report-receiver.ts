/**
 * Receives the reports in which peers list their transactions (versions) for each writer. Such a list is called
 * `Holdings`. This class lets the caller fetch what is missing here, and sends a report back if the peer lacks versions
 * too. It never replies to a reply.
 *
 * A full report lists all writers. A short one lists the recently active writers, with a hash of the rest.
 */
import { type Holdings, NO_HOLDING, type NodeId, type Now } from "@patina/base";
import { type AntiEntropy, hasVersionsBeyond, type Frame } from "@patina/gossip";
import { AS_REPLY, INVITING_REPLY, type Reports, type ReportsParts } from "./reports.js";
import type { TombstoneGc } from "./tombstone-gc.js";
import type { DatabasePort } from "../ports.js";
import type { ReplicaEffect } from "./replica-effect.js";
import { FullReportLimiter } from "./full-report-limiter.js";

type FullReport = Extract<Frame, { kind: "holdings" }>;
type ShortReport = Extract<Frame, { kind: "recent" }>;

/** Gets the writers that the report lists, and a function that builds the peer's complete holdings. */
type FetchMissing = (listed: Holdings, buildAll: () => Holdings) => ReplicaEffect[];

export class ReportReceiver {
  readonly #database: DatabasePort;
  /** Purges the records of deleted rows. It needs to know which versions each peer has on disk (`isDurable`). */
  readonly #tombstoneGc: TombstoneGc;
  readonly #reports: Reports;
  readonly #antiEntropy: AntiEntropy;
  /** Full reports are costly to process, so only one peer at a time is asked for one. The others are postponed. */
  readonly #fullReports: FullReportLimiter;

  constructor({ database, config, tombstoneGc }: ReportsParts, reports: Reports, antiEntropy: AntiEntropy) {
    this.#database = database;
    this.#tombstoneGc = tombstoneGc;
    this.#reports = reports;
    this.#antiEntropy = antiEntropy;
    this.#fullReports = new FullReportLimiter(config.gossip.syncTimeoutMs);
  }

  onFull(from: NodeId, frame: FullReport, fetchMissing: FetchMissing): ReplicaEffect[] {
    const { holdings: theirs, isReply, isDurable } = frame;
    if (isDurable) this.#tombstoneGc.noteHeld(from, theirs);
    // If there is nothing to fetch, the next peer may be asked for its full report.
    const isPeerAhead = hasVersionsBeyond(theirs, this.#database.held);
    if (!isPeerAhead) this.#fullReports.onDone(from);
    const effects = fetchMissing(theirs, () => theirs);
    if (isReply) return effects;
    const isPeerBehind = hasVersionsBeyond(this.#database.holdings(), theirs);
    return isPeerBehind ? [...effects, this.#reports.current(from, AS_REPLY)] : effects;
  }

  onShort(from: NodeId, frame: ShortReport, now: Now, fetchMissing: FetchMissing): ReplicaEffect[] {
    const { holdings: listed, restHash, isReply, isDurable } = frame;
    const { held: ours } = this.#database;
    const ourRestHash = ours.hash(listed.keys()); // `hash` leaves out the given writers.
    if (ourRestHash !== restHash) return this.#askForFullReport(from, frame, now);

    // The peer holds the same as this member, except for the listed writers.
    if (isDurable) this.#tombstoneGc.noteHeldExcept(from, listed);
    const effects = fetchMissing(listed, () => new Map([...ours.all(), ...listed]));
    effects.push(...this.resumePostponedPeers(from));
    if (isReply) return effects;
    const oursForListed = [...listed.keys()].map((writer) => [writer, ours.get(writer) ?? NO_HOLDING] as const);
    const isPeerBehind = hasVersionsBeyond(oursForListed, listed);
    return isPeerBehind ? [...effects, this.#reports.current(from, AS_REPLY)] : effects;
  }

  #askForFullReport(peer: NodeId, { isReply, isDurable }: ShortReport, now: Now): ReplicaEffect[] {
    this.#antiEntropy.onAnswer(peer, now); // The current round need not wait for this peer any longer.
    if (!this.#fullReports.mayAsk(peer, now)) return [];
    return [{ kind: "frame", to: peer, frame: { kind: "holdings-want", isReply, isDurable } }];
  }

  /**
   * Once a comparison needs no full report, this member has largely caught up. Each postponed peer is then sent a
   * `sum`, which starts a new comparison.
   */
  resumePostponedPeers(matchedPeer: NodeId): ReplicaEffect[] {
    const postponedPeers = this.#fullReports.onMatched(matchedPeer);
    return postponedPeers.map((peer) => this.#reports.sum(peer, INVITING_REPLY));
  }

  /** Ends a peer's turn, once it has sent the missing versions. Returns whether other peers were postponed for it. */
  onFetchEnded(peer: NodeId): boolean {
    return this.#fullReports.onAnswered(peer);
  }

  forgetPeer(peer: NodeId): void {
    this.#fullReports.forgetPeer(peer);
  }
}

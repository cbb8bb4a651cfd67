/**
 * Handles the reports in which a peer lists the transactions (versions) that it holds from each writer.
 *
 * - If the peer is ahead, this member fetches what it lacks.
 * - If the peer is behind, this member replies with its own report, unless the peer's report was itself a reply.
 * - If a short report is not enough to tell, this member asks for a full report.
 *
 * The methods send nothing themselves. They return the messages to send, as `ReplicaEffect`s.
 */
import { type Holdings, NO_HOLDING, type NodeId, type Now } from "@patina/base";
import { type AntiEntropy, hasVersionsBeyond, type Frame } from "@patina/gossip";
import { AS_REPLY, INVITING_REPLY, type Reports, type ReportsParts } from "./reports.js";
import type { TombstoneGc } from "./tombstone-gc.js";
import type { DatabasePort } from "../ports.js";
import type { ReplicaEffect } from "./replica-effect.js";
import { FullReportLimiter } from "./full-report-limiter.js";

/** A report that lists all writers. */
type FullReport = Extract<Frame, { kind: "holdings" }>;
/** The usual report. It lists only the recently active writers, with one hash for the rest. */
type ShortReport = Extract<Frame, { kind: "recent" }>;

/**
 * A callback that requests the versions which the peer has and this member lacks. `listed` has the peer's versions for
 * the writers in the report. `buildAll` returns the peer's versions for every writer.
 */
type FetchMissing = (listed: Holdings, buildAll: () => Holdings) => ReplicaEffect[];

export class ReportReceiver {
  readonly #database: DatabasePort;
  /** Purges the records of deleted rows, once every peer has the deletions. */
  readonly #tombstoneGc: TombstoneGc;
  /** Builds this member's own reports. */
  readonly #reports: Reports;
  /** Starts the periodic comparisons with peers, and waits for their responses. */
  readonly #antiEntropy: AntiEntropy;
  /**
   * Full reports are costly to process, so peers take turns. A peer's turn lasts from the request for its full report
   * until its versions have been fetched. Other peers are postponed meanwhile.
   */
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
    // A durable report lists only versions that are on the peer's disk, so purging can rely on it.
    if (isDurable) this.#tombstoneGc.noteHeld(from, theirs);
    // If there is nothing to fetch, this peer's turn ends at once.
    const isPeerAhead = hasVersionsBeyond(theirs, this.#database.held);
    if (!isPeerAhead) this.#fullReports.endRequest(from);
    const effects = fetchMissing(theirs, () => theirs);
    if (isReply) return effects;
    const isPeerBehind = hasVersionsBeyond(this.#database.holdings(), theirs);
    return isPeerBehind ? [...effects, this.#reports.sendCurrentVersions(from, AS_REPLY)] : effects;
  }

  onShort(from: NodeId, frame: ShortReport, now: Now, fetchMissing: FetchMissing): ReplicaEffect[] {
    const { holdings: listed, restHash, isReply, isDurable } = frame;
    const { held: ours } = this.#database;
    const ourRestHash = ours.hash(listed.keys()); // `hash` leaves out the given writers.
    // If the hashes differ, the two sides differ in an unlisted writer, and only the full report shows which writer.
    if (ourRestHash !== restHash) return this.#askForFullReport(from, frame, now);

    // The peer holds the same as this member, except for the listed writers.
    if (isDurable) this.#tombstoneGc.noteSameHoldingsExcept(from, listed);
    const effects = fetchMissing(listed, () => new Map([...ours.all(), ...listed]));
    effects.push(...this.resumePostponedPeers(from));
    if (isReply) return effects;
    const oursForListed = [...listed.keys()].map((writer) => [writer, ours.get(writer) ?? NO_HOLDING] as const);
    const isPeerBehind = hasVersionsBeyond(oursForListed, listed);
    return isPeerBehind ? [...effects, this.#reports.sendCurrentVersions(from, AS_REPLY)] : effects;
  }

  #askForFullReport(peer: NodeId, { isReply, isDurable }: ShortReport, now: Now): ReplicaEffect[] {
    this.#antiEntropy.onAnswer(peer, now); // The peer has responded, even if its report was not enough.
    if (!this.#fullReports.beginRequestOrPostpone(peer, now)) return []; // It is another peer's turn.
    // The full report replaces the short report, so the request tells the peer which flags the short report had.
    return [{ kind: "frame", to: peer, frame: { kind: "holdings-want", isReply, isDurable } }];
  }

  /**
   * Starts a new comparison with each postponed peer, by sending it this member's hashes. Call it when a peer's hash
   * matches ours. This member has then largely caught up, so the postponed peers' short reports may now be enough.
   */
  resumePostponedPeers(matchedPeer: NodeId): ReplicaEffect[] {
    const postponedPeers = this.#fullReports.endRequestAndTakePostponed(matchedPeer);
    return postponedPeers.map((peer) => this.#reports.sendHashes(peer, INVITING_REPLY));
  }

  /** Ends a peer's turn, once it has sent the missing versions. Returns whether other peers were postponed for it. */
  onFetchEnded(peer: NodeId): boolean {
    return this.#fullReports.onAnswered(peer);
  }

  forgetPeer(peer: NodeId): void {
    this.#fullReports.forgetPeer(peer);
  }
}

/**
 * Runs anti-entropy: the periodic comparison with a peer that makes the cluster converge even if every pushed change is
 * lost. In a round between A and B:
 *
 * 1. A sends a `sum`, with a hash of its holdings and a digest of its rows (`onRoundDue`).
 * 2. If B has the same hash, B compares the digests, and ends the round with its own `sum` (`onSum`).
 * 3. Otherwise, B reports its holdings, in full (`onHoldings`) or only for recently active writers (`onRecent`).
 * 4. A requests the versions that it lacks. If B lacks some too, A replies with its own holdings.
 * 5. B's response ends with a `repaired` frame. If there may be more to fetch, A starts again (`onRepaired`).
 *
 * The same exchange answers three side questions, so each step also passes on what it has learned:
 *
 * - Does every member have a deletion on disk, so that its tombstone can be purged? (`#tombstoneGc`)
 * - Has this member lost some of its own writes, because it started from an old copy of its disk? (`#diskCheck`)
 * - Is fetching versions not enough, so that a snapshot of all the peer's rows must be merged? (`#planner`)
 */
import {
  type Heads,
  type Holdings,
  NO_HOLDING,
  type NodeId,
  type Now,
  type OriginId,
  Ranges,
  type Rng,
  VERSION_MAX,
} from "@patina/base";
import {
  AntiEntropy,
  type Frame,
  hasVersionsBeyond,
  type Inbox,
  NOT_COMPARABLE,
  type OriginRanges,
  type Report,
  versionsToRequest,
} from "@patina/gossip";
import type { AgentConfig } from "../config.ts";
import type { JoinState } from "../joining.ts";
import type { DatabasePort } from "../ports.ts";
import { CatchUp } from "./catch-up.ts";
import { DependencyExchange } from "./dependency-exchange.ts";
import type { EarlyChanges } from "./early-changes.ts";
import { FullReportLimiter } from "./full-report-limiter.ts";
import type { MergePlanner } from "./merge-planner.ts";
import { event, type ReplicaEffect } from "./replica-effect.ts";
import { AS_REPLY, INVITING_REPLY, Reports } from "./reports.ts";
import type { StaleDiskCheck } from "./stale-disk-check.ts";
import type { TombstoneGc } from "./tombstone-gc.ts";

type SumFrame = Extract<Frame, { kind: "sum" }>;

/** A report that lists all writers. */
type FullReport = Extract<Frame, { kind: "holdings" }>;
/** The usual report. It lists only the recently active writers, with one hash for the rest. */
type ShortReport = Extract<Frame, { kind: "recent" }>;

interface ReconciliationParts {
  readonly database: DatabasePort;
  readonly config: AgentConfig;
  readonly inbox: Inbox;
  readonly tombstoneGc: TombstoneGc;
  readonly early: EarlyChanges;
  readonly diskCheck: StaleDiskCheck;
  readonly planner: MergePlanner;
  readonly joining: JoinState;
  readonly rng: Rng;
}

export class Reconciliation {
  readonly #database: DatabasePort;
  readonly #config: AgentConfig;
  readonly #inbox: Inbox;
  readonly #early: EarlyChanges;
  readonly #tombstoneGc: TombstoneGc;
  readonly #diskCheck: StaleDiskCheck;
  readonly #planner: MergePlanner;
  readonly #antiEntropy: AntiEntropy;
  readonly #reports: Reports;
  readonly #fullReports: FullReportLimiter;
  readonly #catchUp: CatchUp;
  readonly dependencies: DependencyExchange;
  /** Peers that held the same versions at the last comparison. */
  readonly #peersWithSameVersions = new Set<NodeId>();
  /** The result of the last comparison with each peer. */
  readonly #hadSameRows = new Map<NodeId, boolean>();
  /** `database.held.revision` at the last round. */
  #revisionAtRound: number | undefined;
  /** `database.held.revision` when a peer was last asked for all missing versions. */
  #revisionAtRequest: number | undefined;
  /** Whether any peer has reported different versions or rows since the last round. */
  #hasDiffered = false;
  /**
   * Whether the report in step 3 is followed by a report of the versions on disk. A large cluster needs this, because
   * many of its peers connect for only one comparison.
   */
  reportsDurableAtOnce = false;

  constructor({ database, config, inbox, tombstoneGc, early, diskCheck, planner, joining, rng }: ReconciliationParts) {
    this.#reports = new Reports(database, config, tombstoneGc);
    this.#diskCheck = diskCheck;
    this.#planner = planner;
    this.#database = database;
    this.#config = config;
    this.#inbox = inbox;
    this.#early = early;
    this.#tombstoneGc = tombstoneGc;
    this.#antiEntropy = new AntiEntropy(config.gossip, rng);
    this.dependencies = new DependencyExchange(database, inbox);
    this.#catchUp = new CatchUp(database, joining);
    this.#fullReports = new FullReportLimiter(config.gossip.syncTimeoutMs);
  }

  // Step 1: start a round.

  scheduleNextRound(): ReplicaEffect {
    return { kind: "wake", afterMs: this.#antiEntropy.nextRoundAfterMs(), timer: { kind: "sync" } };
  }

  /** Starts a round with a peer, unless a round is running. An idle round may be skipped. */
  onRoundDue(peers: readonly NodeId[], now: Now, mustNotSkip = false): ReplicaEffect[] {
    const revision = this.#database.held.revision;
    // A round is idle if no peer has differed, no version was added, and no dependency is missing (`isComplete`).
    const hasNews = this.#hasDiffered || revision !== this.#revisionAtRound || !this.#database.isComplete;
    this.#hasDiffered = false;
    this.#revisionAtRound = revision;
    const isSkipped = this.#antiEntropy.countRoundAndCheckSkip(hasNews || mustNotSkip);
    const peer = isSkipped ? undefined : this.#antiEntropy.pickPeer(peers, now);
    this.#reports.onRound(now);
    if (peer === undefined) return [this.scheduleNextRound()];
    // To purge tombstones, the peer must know which versions are on our disk. A peer with the same versions learns that
    // from the `sum`. Any other peer needs a separate report.
    const durableReport = this.#peersWithSameVersions.has(peer) ? [] : this.#reports.sendDurableVersionsIfNew(peer);
    return [this.scheduleNextRound(), this.#reports.sendHashes(peer, INVITING_REPLY), ...durableReport];
  }

  /** Compares with a peer immediately, for example because it has become reachable or its send queue has drained. */
  compareWith(peer: NodeId, now: Now): ReplicaEffect[] {
    this.#antiEntropy.beginRoundWith(peer, now);
    return [this.#reports.sendHashes(peer, INVITING_REPLY)];
  }

  forgetPeer(peer: NodeId): void {
    this.#antiEntropy.forgetPeer(peer);
    this.#reports.forgetPeer(peer);
    this.#fullReports.forgetPeer(peer);
    // A divergence is remembered, so that its end can be reported after the peer reconnects.
    if (this.#hadSameRows.get(peer) === true) this.#hadSameRows.delete(peer);
    this.#peersWithSameVersions.delete(peer);
  }

  // Step 2: compare the hashes.

  onSum(from: NodeId, theirs: SumFrame, now: Now): ReplicaEffect[] {
    // A peer that is still waiting for some rows has no digest that could be compared.
    this.#planner.lostWriterRepair.setPeerComplete(from, theirs.digest !== NOT_COMPARABLE);
    const haveSameVersions = this.#database.held.hash() === theirs.holdingsHash;
    return haveSameVersions ? this.#onSameVersions(from, theirs, now) : this.#onDifferentVersions(from, theirs, now);
  }

  /** Reports this member's holdings (step 3), unless the peer's `sum` was already a reply. */
  #onDifferentVersions(from: NodeId, { isReply }: SumFrame, now: Now): ReplicaEffect[] {
    this.#peersWithSameVersions.delete(from);
    this.#hasDiffered = true;
    if (isReply) {
      this.#antiEntropy.onAnswer(from, now);
      // The peer replied because the hashes matched, but one side has gained versions since. Leave that to the next
      // round.
      return [];
    }
    const report = this.#reports.sendCurrentVersions(from, INVITING_REPLY);
    return this.reportsDurableAtOnce ? [report, ...this.#reports.sendDurableVersionsIfNew(from)] : [report];
  }

  #onSameVersions(from: NodeId, theirs: SumFrame, now: Now): ReplicaEffect[] {
    this.#antiEntropy.onAnswer(from, now);
    this.#peersWithSameVersions.add(from);
    this.#planner.lostWriterRepair.markLostIfWriterLacks(from, this.#database.held);
    if (theirs.isDurable) this.#tombstoneGc.noteSameHoldingsExcept(from);
    const effects = [
      ...this.#announceSynced(from, now),
      ...this.dependencies.remindWriter(from),
      ...this.#resumePostponedPeers(from),
    ];
    // The peer holds nothing that this member lacks, so it knows of no write that this disk has lost.
    const awaitsResponse = false;
    this.#diskCheck.onHoldings(from, this.#database.held, awaitsResponse, now);
    const ours = this.#database.comparableDigest();
    if (ours !== undefined && theirs.digest !== NOT_COMPARABLE)
      effects.push(...this.#compareRows(from, ours, theirs.digest));
    return theirs.isReply ? effects : [...effects, this.#reports.sendHashes(from, AS_REPLY)];
  }

  /**
   * Compares the digests of two replicas that hold the same versions, and must therefore have the same rows. Every
   * mismatch is reported, but a match only if it is the first with that peer, or ends a divergence.
   */
  #compareRows(peer: NodeId, ours: string, theirs: string): ReplicaEffect[] {
    this.#planner.noteCompared(peer, ours === theirs);
    this.#hasDiffered ||= ours !== theirs;
    const hadAgreed = this.#hadSameRows.get(peer);
    this.#hadSameRows.set(peer, ours === theirs);
    if (ours !== theirs) return [event({ kind: "divergence", peer, ours, theirs })];
    return hadAgreed === true ? [] : [event({ kind: "agreed", peer, isAgain: hadAgreed === false })];
  }

  // Steps 3 and 4: read the peer's holdings, and request what is missing.

  onHoldings(from: NodeId, { holdings, isReply, isDurable }: FullReport, now: Now): ReplicaEffect[] {
    // A durable report lists only versions that are on the peer's disk, so purging can rely on it.
    if (isDurable) this.#tombstoneGc.noteHeld(from, holdings);
    // If there is nothing to fetch, this peer's turn ends at once.
    const isPeerAhead = hasVersionsBeyond(holdings, this.#database.held);
    if (!isPeerAhead) this.#fullReports.endRequest(from);
    const effects = this.#actOnReport(from, holdings, () => holdings, now);
    if (isReply) return effects;
    const isPeerBehind = hasVersionsBeyond(this.#database.holdings(), holdings);
    return isPeerBehind ? [...effects, this.#reports.sendCurrentVersions(from, AS_REPLY)] : effects;
  }

  onRecent(from: NodeId, frame: ShortReport, now: Now): ReplicaEffect[] {
    const { holdings: listed, restHash, isReply, isDurable } = frame;
    const ours = this.#database.held;
    const ourRestHash = ours.hash(listed.keys()); // `hash` leaves out the given writers.
    // If the hashes differ, the two sides differ in an unlisted writer, and only the full report shows which writer.
    if (ourRestHash !== restHash) return this.#askForFullReport(from, frame, now);

    // The peer holds the same as this member, except for the listed writers.
    if (isDurable) this.#tombstoneGc.noteSameHoldingsExcept(from, listed);
    const effects = this.#actOnReport(from, listed, () => new Map([...ours.all(), ...listed]), now);
    effects.push(...this.#resumePostponedPeers(from));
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
  #resumePostponedPeers(matchedPeer: NodeId): ReplicaEffect[] {
    const postponedPeers = this.#fullReports.endRequestAndTakePostponed(matchedPeer);
    return postponedPeers.map((peer) => this.#reports.sendHashes(peer, INVITING_REPLY));
  }

  /** Sends the full holdings to a peer for which the list of recently active writers was not enough. */
  onHoldingsWant(from: NodeId, flags: Report): ReplicaEffect[] {
    return this.#reports.repeatInFull(from, flags);
  }

  /**
   * Handles a peer's report of its holdings. `theirs` may omit the writers for which the peer is not ahead, and
   * `fullHoldings` builds the complete list on demand.
   */
  #actOnReport(from: NodeId, theirs: Holdings, fullHoldings: () => Holdings, now: Now): ReplicaEffect[] {
    this.#hasDiffered = true;
    this.#antiEntropy.onAnswer(from, now);
    const isPeerAhead = hasVersionsBeyond(theirs, this.#database.held);
    return [
      ...this.#diskCheck.onHoldings(from, theirs, isPeerAhead, now),
      ...this.#planner.onHoldings(from, theirs, now),
      ...this.#requestMissingVersions(from, theirs, now),
      ...this.#announceIfGoalsReached(from, fullHoldings, now),
      ...this.dependencies.remindWriter(from),
    ];
  }

  #requestMissingVersions(from: NodeId, theirs: Holdings, now: Now): ReplicaEffect[] {
    const excluded = (origin: OriginId): Ranges => this.#excludedVersions(from, origin, now);
    const gaps = versionsToRequest(this.#database.held, theirs, this.#config.gossip.wantVersionsMax, excluded);
    const requests = this.requestVersions(from, gaps, now);
    if (requests.length > 0) this.#revisionAtRequest = this.#database.held.revision;
    return requests;
  }

  /**
   * Requests missing versions from a member, except those already on their way. For example, if an origin's versions
   * 10-20 are missing, 18-20 are in the inbox and 10-12 have been requested, it asks for 13-17.
   */
  requestVersions(
    peer: NodeId,
    gaps: readonly OriginRanges[],
    now: Now,
    timeoutMs = this.#config.gossip.wantTimeoutMs,
  ): ReplicaEffect[] {
    // The snapshot that is being merged brings nearly all versions anyway.
    if (this.#planner.isMergingMissingVersions) return [];
    // A database that cannot write requests nothing, or peers would resend the same growing backlog in every round.
    if (this.#database.refusesWrites === true) return [];
    const { wantVersionsMax, spansMax } = this.#config.gossip;
    const wants: OriginRanges[] = [];
    let versionsLeft = wantVersionsMax;
    for (const { origin, versions } of gaps) {
      if (origin === this.#database.origin) continue;
      const missing = versions.subtract(this.#excludedVersions(peer, origin, now));
      const withinLimits = missing.take(versionsLeft).takeSpans(spansMax);
      if (withinLimits.isEmpty) continue;
      wants.push({ origin, versions: withinLimits });
      versionsLeft -= withinLimits.size;
    }
    if (wants.length === 0) return [];
    this.#antiEntropy.noteRequested(peer, wants, now, timeoutMs);
    return [{ kind: "frame", to: peer, frame: { kind: "want", wants } }];
  }

  /**
   * The versions not to request from this peer: those that are buffered or already requested, and all versions of a
   * writer whose timestamps are too far ahead. They are excluded before the size limit of a request is applied, because
   * they could otherwise fill every request, and the real gap would never close.
   */
  #excludedVersions(peer: NodeId, origin: OriginId, now: Now): Ranges {
    if (this.#early.isBlocked(origin)) return Ranges.of(1, VERSION_MAX);
    return this.#inbox.bufferedVersions(origin).union(this.#antiEntropy.expectedVersions(origin, now, peer));
  }

  // Step 5: handle the response to the request.

  /** Handles the `repairing` frame that begins a response. It lists the versions on which the response depends. */
  onRepairing(dependencies: Heads, now: Now): ReplicaEffect[] {
    this.dependencies.onReceived(dependencies);
    // A dependency on one of this member's own versions may reveal a write that the disk has lost.
    return this.#diskCheck.checkOwnVersionAtPeer(dependencies.get(this.#database.origin) ?? 0, now);
  }

  /** Handles the end of a peer's response, and compares again immediately if there may be more to fetch. */
  onRepaired(from: NodeId, { isComplete }: Extract<Frame, { kind: "repaired" }>, now: Now): ReplicaEffect[] {
    this.#antiEntropy.onRepaired(from);
    this.#diskCheck.onAnswered(from, now); // The check waits for the response of a peer that was ahead.
    // Other peers that had to wait for this response may have further versions.
    const mayHaveMore = !isComplete || this.#fullReports.onAnswered(from);
    // If the last request has brought nothing new, repeating it at once would loop.
    const hasAdvanced = this.#database.held.revision !== this.#revisionAtRequest;
    return mayHaveMore && hasAdvanced ? this.compareWith(from, now) : [];
  }

  // A starting agent is not ready until a `synced` event says that it has caught up with a peer.

  #announceSynced(peer: NodeId, now: Now): ReplicaEffect[] {
    if (this.#planner.isMergingMissingVersions) return [];
    this.#diskCheck.onSynced(peer, now);
    return [event({ kind: "synced", peer })];
  }

  isAnyAhead(peers: readonly NodeId[]): boolean {
    return peers.length > 0 && !(this.#database.isComplete && this.#catchUp.isNoneAhead(peers));
  }

  /** Ends a wait for peers that may never catch up with this member, for example because their disks are full. */
  announceIfNoneAhead(peers: readonly NodeId[], now: Now): ReplicaEffect[] {
    const [peer] = peers;
    return peer !== undefined && !this.isAnyAhead(peers) ? this.#announceSynced(peer, now) : [];
  }

  /** Under constant writes, two members are never equal. It is then enough to have what the peers first reported. */
  #announceIfGoalsReached(peer: NodeId, fullHoldings: () => Holdings, now: Now): ReplicaEffect[] {
    const hasCaughtUp = !this.#planner.isMergingMissingVersions && this.#catchUp.checkGoalsOnReport(peer, fullHoldings);
    return hasCaughtUp ? this.#announceSynced(peer, now) : [];
  }
}

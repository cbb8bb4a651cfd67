/**
 * Runs anti-entropy for `Replica`: the periodic comparison with a peer that makes the cluster converge even if every
 * pushed change is lost. Each writer (origin) numbers its transactions as versions, and a member's holdings list the
 * versions that it has. In a round between A and B:
 *
 * 1. A sends a `sum`, with a hash of its holdings and a digest of its rows (`onRoundDue`).
 * 2. If B has the same hash, it compares the digests, and replies with a `sum`. Different rows lead to a merge.
 * 3. Otherwise, B reports its holdings, in full (`onHoldings`) or only for recently active writers (`onRecent`).
 * 4. A requests the versions that it lacks. If B lacks some too, A replies with its own holdings.
 * 5. B's response ends with a `repaired` frame. If there may be more to fetch, A starts again (`onRepaired`).
 *
 * Along the way, this class tells `tombstoneGc`, `diskCheck` and `planner` what it has learnt about the peer.
 */
import { type Heads, type Holdings, NO_HOLDING, type NodeId, type Now, type Rng } from "@patina/base";
import {
  AntiEntropy,
  hasVersionsBeyond,
  type Frame,
  type Inbox,
  NOT_COMPARABLE,
  type OriginRanges,
  type Report,
} from "@patina/gossip";
import { CatchUp } from "./catch-up.js";
import { DependencyExchange } from "./dependency-exchange.js";
import { AS_REPLY, INVITING_REPLY, Reports } from "./reports.js";
import type { TombstoneGc } from "./tombstone-gc.js";
import type { AgentConfig } from "../config.js";
import type { EarlyChanges } from "./early-changes.js";
import type { JoinState } from "../joining.js";
import type { DatabasePort } from "../ports.js";
import type { StaleDiskCheck } from "./stale-disk-check.js";
import { VersionRequests } from "./version-requests.js";
import type { MergePlanner } from "./merge-planner.js";
import { event, type ReplicaEffect } from "./replica-effect.js";
import { FullReportLimiter } from "./full-report-limiter.js";

type SumFrame = Extract<Frame, { kind: "sum" }>;

export interface ReconciliationParts {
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
  /** Purges the records of deleted rows. It needs to know which versions each peer has on disk (`isDurable`). */
  readonly #tombstoneGc: TombstoneGc;
  /** Detects that this database is an old copy, which shows if a peer has writes of this member that it lacks. */
  readonly #diskCheck: StaleDiskCheck;
  /** Decides when to merge, which means reading a snapshot of all of a peer's rows instead of single versions. */
  readonly #planner: MergePlanner;
  /** Times the rounds, and picks their peers. Its `onAnswer` ends the round with a peer. */
  readonly #antiEntropy: AntiEntropy;
  readonly #requests: VersionRequests;
  /** Detects that this member has caught up after its start, even if constant writes keep all holdings different. */
  readonly #catchUp: CatchUp;
  /**
   * A peer may send version 5 without a row that version 9 has overwritten. This member then depends on version 9.
   * Until that arrives, `remindWriter` asks for it in each comparison with the member that wrote it.
   */
  readonly dependencies: DependencyExchange;
  /** Peers that held the same versions at the last comparison. */
  readonly #peersWithSameVersions = new Set<NodeId>();
  /** Whether a peer had the same rows at the last comparison of the same versions. */
  readonly #hadSameRows = new Map<NodeId, boolean>();
  readonly #reports: Reports;
  /** Full holdings are costly to process, so only one peer at a time is asked for them. The others are postponed. */
  readonly #fullReports: FullReportLimiter;
  /** `held.revision` when a peer was last asked for all missing versions. */
  #revisionAtRequest: number | undefined;
  /** `held.revision` at the last round. The revision changes whenever the held versions do. */
  #revisionAtRound: number | undefined;
  /** Whether any peer has reported different versions or rows since the last round. */
  #hasDiffered = false;
  /**
   * Whether to add a report of the versions on disk to the first response. This is set in a large cluster, where many
   * peers connect for only one comparison.
   */
  reportsDurableAtOnce = false;

  constructor(parts: ReconciliationParts) {
    const { database, config, inbox, tombstoneGc, early, diskCheck, planner, joining, rng } = parts;
    this.#reports = new Reports(parts);
    this.#fullReports = new FullReportLimiter(config.gossip.syncTimeoutMs);
    this.#diskCheck = diskCheck;
    this.#planner = planner;
    this.#database = database;
    this.#config = config;
    this.#tombstoneGc = tombstoneGc;
    this.#antiEntropy = new AntiEntropy(config.gossip, rng);
    this.#requests = new VersionRequests(database, config, inbox, early, this.#antiEntropy);
    this.dependencies = new DependencyExchange(database);
    this.#catchUp = new CatchUp(database, joining);
  }

  // Step 1: start a round.

  wakeForRound(): ReplicaEffect {
    return { kind: "wake", afterMs: this.#antiEntropy.nextRoundAfterMs(), timer: { kind: "sync" } };
  }

  /**
   * Starts a round with one of the peers, unless one is in progress. Idle rounds may be skipped, unless `isHurried`.
   */
  onRoundDue(peers: readonly NodeId[], now: Now, isHurried = false): ReplicaEffect[] {
    const revision = this.#database.held.revision;
    const hasNews = this.#hasDiffered || revision !== this.#revisionAtRound || !this.#database.isComplete;
    this.#hasDiffered = false;
    this.#revisionAtRound = revision;
    const isSkipped = this.#antiEntropy.skipsRound(hasNews || isHurried);
    const peer = isSkipped ? undefined : this.#antiEntropy.pickPeer(peers, now);
    this.#reports.onRound(now);
    if (peer === undefined) return [this.wakeForRound()];
    // A peer with other versions cannot tell from the hash what is on disk here, so it gets a separate report.
    const durableReport = this.#peersWithSameVersions.has(peer) ? [] : this.#reports.durable(peer);
    return [this.wakeForRound(), this.#reports.sum(peer, INVITING_REPLY), ...durableReport];
  }

  /** Compares with a peer immediately, for example because it has become reachable or its send queue has drained. */
  compareWith(peer: NodeId, now: Now): ReplicaEffect[] {
    this.#antiEntropy.begin(peer, now);
    return [this.#reports.sum(peer, INVITING_REPLY)];
  }

  forgetPeer(peer: NodeId): void {
    this.#antiEntropy.forgetPeer(peer);
    this.#reports.forgetPeer(peer);
    this.#fullReports.forgetPeer(peer);
    // Keep the record of a divergence, so that its end can be reported after the peer reconnects.
    if (this.#hadSameRows.get(peer) === true) this.#hadSameRows.delete(peer);
    this.#peersWithSameVersions.delete(peer);
  }

  // Step 2: compare the hashes.

  onSum(from: NodeId, theirs: SumFrame, now: Now): ReplicaEffect[] {
    // A peer that is still waiting for some rows has no digest that could be compared.
    this.#planner.noteComparable(from, theirs.digest !== NOT_COMPARABLE);
    const haveSameVersions = this.#database.held.hash() === theirs.holdingsHash;
    return haveSameVersions ? this.#onSameVersions(from, theirs, now) : this.#onDifferentVersions(from, theirs, now);
  }

  #onDifferentVersions(from: NodeId, { isReply }: SumFrame, now: Now): ReplicaEffect[] {
    this.#peersWithSameVersions.delete(from);
    this.#hasDiffered = true;
    if (isReply) {
      this.#antiEntropy.onAnswer(from, now);
      return []; // One of us has applied more versions meanwhile. The next round compares again.
    }
    const report = this.#reports.current(from, INVITING_REPLY);
    return this.reportsDurableAtOnce ? [report, ...this.#reports.durable(from)] : [report];
  }

  #onSameVersions(from: NodeId, theirs: SumFrame, now: Now): ReplicaEffect[] {
    this.#antiEntropy.onAnswer(from, now);
    this.#peersWithSameVersions.add(from);
    this.#planner.noteEqualHoldings(from);
    // With no exceptions listed, this records that the peer has all of this member's versions on disk.
    if (theirs.isDurable) this.#tombstoneGc.noteHeldExcept(from);
    const effects = [
      ...this.#announceCaughtUp(from, now),
      ...this.dependencies.remindWriter(from),
      ...this.#comparePostponed(from),
    ];
    // Nothing has to be requested from the peer, so it confirms at once that this database is not an old copy.
    const awaitsResponse = false;
    this.#diskCheck.onHoldings(from, this.#database.held, awaitsResponse, now);
    const ours = this.#database.comparableDigest();
    if (ours !== undefined && theirs.digest !== NOT_COMPARABLE)
      effects.push(...this.#compareRows(from, ours, theirs.digest));
    return theirs.isReply ? effects : [...effects, this.#reports.sum(from, AS_REPLY)];
  }

  /** Compares the digests of two replicas that hold the same versions, and must therefore have the same rows. */
  #compareRows(peer: NodeId, ours: string, theirs: string): ReplicaEffect[] {
    const hadAgreed = this.#hadSameRows.get(peer);
    this.#hadSameRows.set(peer, ours === theirs);
    this.#planner.noteCompared(peer, ours === theirs);
    this.#hasDiffered ||= ours !== theirs;
    if (ours !== theirs) return [event({ kind: "divergence", peer, ours, theirs })];
    // Report agreement only when it is new: at the first comparison, or after a divergence.
    return hadAgreed === true ? [] : [event({ kind: "agreed", peer, isAgain: hadAgreed === false })];
  }

  // Steps 3 and 4: read the peer's holdings, and request what is missing.

  /** Handles a full report. It replies with this member's holdings if the peer lacks versions, but never to a reply. */
  onHoldings(from: NodeId, frame: Extract<Frame, { kind: "holdings" }>, now: Now): ReplicaEffect[] {
    const { holdings: theirs, isReply, isDurable } = frame;
    if (isDurable) this.#tombstoneGc.noteHeld(from, theirs);
    // If there is nothing to fetch, the next peer may be asked for its full report.
    const isPeerAhead = hasVersionsBeyond(theirs, this.#database.held);
    if (!isPeerAhead) this.#fullReports.onDone(from);
    const effects = this.#actOnReport(from, theirs, () => theirs, now);
    if (isReply) return effects;
    const isPeerBehind = hasVersionsBeyond(this.#database.holdings(), theirs);
    return isPeerBehind ? [...effects, this.#reports.current(from, AS_REPLY)] : effects;
  }

  /**
   * Handles a short report, which lists only recently changed origins. If the rest differ too, it asks for a full one.
   */
  onRecent(from: NodeId, frame: Extract<Frame, { kind: "recent" }>, now: Now): ReplicaEffect[] {
    const { holdings: listed, restHash, isReply, isDurable } = frame;
    const { held } = this.#database;
    // `hash` leaves out the given origins, so this compares the origins that the report does not list.
    const doUnlistedOriginsDiffer = held.hash(listed.keys()) !== restHash;
    if (doUnlistedOriginsDiffer) {
      this.#antiEntropy.onAnswer(from, now);
      if (!this.#fullReports.mayAsk(from, now)) return [];
      return [{ kind: "frame", to: from, frame: { kind: "holdings-want", isReply, isDurable } }];
    }
    if (isDurable) this.#tombstoneGc.noteHeldExcept(from, listed);
    // The unlisted origins are equal, so this member's own entries complete the peer's report.
    const buildFullReport = (): Holdings => new Map([...held.all(), ...listed]);
    const effects = this.#actOnReport(from, listed, buildFullReport, now);
    effects.push(...this.#comparePostponed(from));
    if (isReply) return effects;
    const localHoldings = [...listed.keys()].map((origin) => [origin, held.get(origin) ?? NO_HOLDING] as const);
    const isPeerBehind = hasVersionsBeyond(localHoldings, listed);
    return isPeerBehind ? [...effects, this.#reports.current(from, AS_REPLY)] : effects;
  }

  onHoldingsWant(from: NodeId, flags: Report): ReplicaEffect[] {
    return this.#reports.repeatInFull(from, flags);
  }

  /** Once a comparison needs no full report, this member has largely caught up, so the postponed peers get a turn. */
  #comparePostponed(matchedPeer: NodeId): ReplicaEffect[] {
    const postponedPeers = this.#fullReports.onMatched(matchedPeer);
    return postponedPeers.map((peer) => this.#reports.sum(peer, INVITING_REPLY));
  }

  /**
   * Handles a report of either size. `theirs` may omit origins where the peer is not ahead, whereas `fullHoldings`
   * builds the complete list on demand.
   */
  #actOnReport(from: NodeId, theirs: Holdings, fullHoldings: () => Holdings, now: Now): ReplicaEffect[] {
    this.#hasDiffered = true;
    this.#antiEntropy.onAnswer(from, now);
    const isPeerAhead = hasVersionsBeyond(theirs, this.#database.held);
    return [
      ...this.#diskCheck.onHoldings(from, theirs, isPeerAhead, now),
      ...this.#planner.onHoldings(from, theirs, now),
      ...this.#requestMissingVersions(from, theirs, now),
      ...this.#announceIfCaughtUp(from, fullHoldings, now),
      ...this.dependencies.remindWriter(from),
    ];
  }

  #requestMissingVersions(from: NodeId, theirs: Holdings, now: Now): ReplicaEffect[] {
    const requests = this.want(from, this.#requests.findGaps(from, theirs, now), now);
    if (requests.length > 0) this.#revisionAtRequest = this.#database.held.revision;
    return requests;
  }

  #announceIfCaughtUp(peer: NodeId, fullHoldings: () => Holdings, now: Now): ReplicaEffect[] {
    const hasCaughtUp = !this.#planner.isCopying && this.#catchUp.onHoldings(peer, fullHoldings);
    return hasCaughtUp ? this.#announceCaughtUp(peer, now) : [];
  }

  /** Reports that this member has caught up with the peer, unless a merge is still copying missing data. */
  #announceCaughtUp(peer: NodeId, now: Now): ReplicaEffect[] {
    if (this.#planner.isCopying) return [];
    this.#diskCheck.onSynced(peer, now);
    return [event({ kind: "synced", peer })];
  }

  // Step 5: handle the response to the request.

  /** Handles a peer's list of dependencies. If it names a version that this database has lost, the disk is old. */
  onRepairing(dependencies: Heads, now: Now): ReplicaEffect[] {
    this.dependencies.onReceived(dependencies);
    return this.#diskCheck.onOwnVersion(dependencies.get(this.#database.origin) ?? 0, now);
  }

  /** Handles the end of a peer's response, and compares again immediately if there may be more to fetch. */
  onRepaired(from: NodeId, { isComplete }: Extract<Frame, { kind: "repaired" }>, now: Now): ReplicaEffect[] {
    this.#antiEntropy.onRepaired(from);
    this.#diskCheck.onAnswered(from, now);
    // There may be more if the response was incomplete, or if other peers' reports were postponed for this response.
    const mayHaveMore = !isComplete || this.#fullReports.onAnswered(from);
    // If the last request has brought nothing new, repeating it at once would loop.
    const hasAdvanced = this.#database.held.revision !== this.#revisionAtRequest;
    return mayHaveMore && hasAdvanced ? this.compareWith(from, now) : [];
  }

  /** Requests missing versions from a member, except those already on their way. */
  want(
    from: NodeId,
    gaps: readonly OriginRanges[],
    now: Now,
    timeoutMs = this.#config.gossip.wantTimeoutMs,
  ): ReplicaEffect[] {
    if (this.#planner.isCopying) return []; // The snapshot that is being merged brings nearly all versions anyway.
    return this.#requests.request(from, gaps, now, timeoutMs);
  }
}

/**
 * Runs anti-entropy, the periodic comparison with a peer that makes the cluster converge even if every pushed change is
 * lost. Each writer (origin) numbers its transactions as versions, and a member's holdings list the versions that it
 * has.
 *
 * A round starts with a `sum` frame, which has a hash of the holdings and a digest of the rows. If the hashes differ,
 * the members exchange their holdings and request the missing versions. If the hashes are equal, the digests must be
 * equal too, or `MergePlanner` schedules a merge. `RequestResponder` handles the peer's requests.
 */
import {
  type Heads,
  type Holdings,
  NO_HOLDING,
  type NodeId,
  type Now,
  type OriginId,
  originNode,
  Ranges,
  type Rng,
  VERSION_MAX,
} from "@patina/base";
import {
  AntiEntropy,
  hasVersionsBeyond,
  type Frame,
  type Inbox,
  needFrom,
  NOT_COMPARABLE,
  type OriginRanges,
  type Report,
} from "@patina/gossip";
import { CatchUp } from "./catch-up.js";
import { Reports } from "./reports.js";
import type { TombstoneGc } from "./tombstone-gc.js";
import type { AgentConfig } from "../config.js";
import type { EarlyChanges } from "./early-changes.js";
import type { JoinState } from "../joining.js";
import type { DatabasePort } from "../ports.js";
import type { StaleDiskCheck } from "./stale-disk-check.js";
import { missingDependencies } from "./held.js";
import type { MergePlanner } from "./merge-planner.js";
import { event, type ReplicaEffect } from "./replica-effect.js";
import { FullReportLimiter } from "./full-report-limiter.js";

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
  readonly #inbox: Inbox;
  readonly #tombstoneGc: TombstoneGc;
  readonly #early: EarlyChanges;
  readonly #diskCheck: StaleDiskCheck;
  readonly #planner: MergePlanner;
  readonly #antiEntropy: AntiEntropy;
  readonly #catchUp: CatchUp;
  /** The dependencies of the changes that are being received, kept until the database has recorded them. */
  #newDependencies = new Map<OriginId, number>();
  /** Peers that held the same versions at the last comparison. */
  readonly #equalPeers = new Set<NodeId>();
  /** Whether a peer had the same rows at the last comparison of the same versions. */
  readonly #haveAgreed = new Map<NodeId, boolean>();
  readonly #reports: Reports;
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
    this.#inbox = inbox;
    this.#tombstoneGc = tombstoneGc;
    this.#early = early;
    this.#antiEntropy = new AntiEntropy(config.gossip, rng);
    this.#catchUp = new CatchUp(database, joining);
  }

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
    const durableReport = this.#equalPeers.has(peer) ? [] : this.#reports.durable(peer);
    return [this.wakeForRound(), this.#reports.sum(peer, false), ...durableReport];
  }

  /** Compares with a peer immediately, for example because it has become reachable or its send queue has drained. */
  compareWith(peer: NodeId, now: Now): ReplicaEffect[] {
    this.#antiEntropy.begin(peer, now);
    return [this.#reports.sum(peer, false)];
  }

  forgetPeer(peer: NodeId): void {
    this.#antiEntropy.forgetPeer(peer);
    this.#reports.forgetPeer(peer);
    this.#fullReports.forgetPeer(peer);
    // Keep the record of a divergence, so that its end can be reported after the peer reconnects.
    if (this.#haveAgreed.get(peer) === true) this.#haveAgreed.delete(peer);
    this.#equalPeers.delete(peer);
  }

  /** The dependencies that the database must record together with the next changes. */
  get newDependencies(): Heads {
    return this.#newDependencies;
  }

  clearNewDependencies(): void {
    this.#newDependencies = new Map();
  }

  /**
   * Handles a peer's `sum`. Unless that is itself a reply, the peer gets this member's holdings if the hashes differ,
   * and a `sum` if they are equal.
   */
  onSum(from: NodeId, theirs: Extract<Frame, { kind: "sum" }>, now: Now): ReplicaEffect[] {
    this.#planner.noteComparable(from, theirs.digest !== NOT_COMPARABLE);
    if (this.#database.held.hash() !== theirs.holdingsHash) {
      this.#equalPeers.delete(from);
      this.#hasDiffered = true;
      if (!theirs.isReply)
        return [this.#reports.current(from, false), ...(this.reportsDurableAtOnce ? this.#reports.durable(from) : [])];
      this.#antiEntropy.onAnswer(from, now);
      return []; // One of us has applied more versions meanwhile. The next round compares again.
    }
    this.#antiEntropy.onAnswer(from, now);
    this.#equalPeers.add(from);
    this.#planner.noteEqualHoldings(from);
    // With no exceptions listed, this records that the peer has all of this member's versions on disk.
    if (theirs.isDurable) this.#tombstoneGc.noteHeldExcept(from);
    const effects = [...this.#synced(from, now), ...this.#remind(from), ...this.#comparePostponed(from)];
    // Nothing has to be requested from the peer, so it confirms at once that this database is not an old copy.
    this.#diskCheck.onHoldings(from, this.#database.held, false, now);
    const ours = this.#database.comparableDigest();
    if (ours !== undefined && theirs.digest !== NOT_COMPARABLE)
      effects.push(...this.#compareRows(from, ours, theirs.digest));
    return theirs.isReply ? effects : [...effects, this.#reports.sum(from, true)];
  }

  /** Compares the digests of two replicas that hold the same versions, and must therefore have the same rows. */
  #compareRows(peer: NodeId, ours: string, theirs: string): ReplicaEffect[] {
    const hadAgreed = this.#haveAgreed.get(peer);
    this.#haveAgreed.set(peer, ours === theirs);
    this.#planner.noteCompared(peer, ours === theirs);
    this.#hasDiffered ||= ours !== theirs;
    if (ours !== theirs) return [event({ kind: "divergence", peer, ours, theirs })];
    // Report agreement only when it is new: at the first comparison, or after a divergence.
    return hadAgreed === true ? [] : [event({ kind: "agreed", peer, isAgain: hadAgreed === false })];
  }

  /** Handles a full report. It replies with this member's holdings if the peer lacks versions, but never to a reply. */
  onHoldings(from: NodeId, frame: Extract<Frame, { kind: "holdings" }>, now: Now): ReplicaEffect[] {
    const { holdings: theirs, isReply, isDurable } = frame;
    if (isDurable) this.#tombstoneGc.noteHeld(from, theirs);
    if (!hasVersionsBeyond(theirs, this.#database.held)) this.#fullReports.onDone(from);
    const effects = this.#onReport(from, theirs, () => theirs, now);
    return !isReply && hasVersionsBeyond(this.#database.holdings(), theirs)
      ? [...effects, this.#reports.current(from, true)]
      : effects;
  }

  /**
   * Handles a short report, which lists only recently changed origins. If the rest differ too, it asks for a full one.
   */
  onRecent(from: NodeId, frame: Extract<Frame, { kind: "recent" }>, now: Now): ReplicaEffect[] {
    const { holdings: listed, restHash, isReply, isDurable } = frame;
    const { held } = this.#database;
    // `hash` leaves out the given origins, so this compares the origins that the report does not list.
    if (held.hash(listed.keys()) !== restHash) {
      this.#antiEntropy.onAnswer(from, now);
      if (!this.#fullReports.mayAsk(from, now)) return [];
      return [{ kind: "frame", to: from, frame: { kind: "holdings-want", isReply, isDurable } }];
    }
    if (isDurable) this.#tombstoneGc.noteHeldExcept(from, listed);
    const effects = this.#onReport(from, listed, () => new Map([...held.all(), ...listed]), now);
    effects.push(...this.#comparePostponed(from));
    // Reply if this member is ahead in a listed origin, but never to a reply.
    const localHoldings = isReply
      ? []
      : [...listed.keys()].map((origin) => [origin, held.get(origin) ?? NO_HOLDING] as const);
    return hasVersionsBeyond(localHoldings, listed) ? [...effects, this.#reports.current(from, true)] : effects;
  }

  onHoldingsWant(from: NodeId, flags: Report): ReplicaEffect[] {
    return this.#reports.repeatInFull(from, flags);
  }

  /** Compares again with the peers whose full reports were postponed, now that one peer has needed no full report. */
  #comparePostponed(matchedPeer: NodeId): ReplicaEffect[] {
    return this.#fullReports.onMatched(matchedPeer).map((peer) => this.#reports.sum(peer, false));
  }

  /**
   * Requests the versions that a peer's report shows to be missing. `theirs` may omit origins where the peer is not
   * ahead.
   */
  #onReport(from: NodeId, theirs: Holdings, fullHoldings: () => Holdings, now: Now): ReplicaEffect[] {
    const { held } = this.#database;
    this.#hasDiffered = true;
    this.#antiEntropy.onAnswer(from, now);
    const reportEffects = this.#diskCheck.onHoldings(from, theirs, hasVersionsBeyond(theirs, held), now);
    reportEffects.push(...this.#planner.onHoldings(from, theirs, now));
    const wants = needFrom(held, theirs, this.#config.gossip.wantVersionsMax, (origin) =>
      this.#excludedVersions(from, origin, now),
    );
    const requests = this.want(from, wants, now);
    if (requests.length > 0) this.#revisionAtRequest = held.revision;
    const effects = [...reportEffects, ...requests];
    if (!this.#planner.isCopying && this.#catchUp.onHoldings(from, fullHoldings))
      effects.push(...this.#synced(from, now));
    return [...effects, ...this.#remind(from)];
  }

  /** Reports that this member has caught up with the peer, unless a merge is still copying missing data. */
  #synced(peer: NodeId, now: Now): ReplicaEffect[] {
    if (this.#planner.isCopying) return [];
    this.#diskCheck.onSynced(peer, now);
    return [event({ kind: "synced", peer })];
  }

  /**
   * Tells a peer which of its own versions we still need. Either it sends them, or it learns that its disk was restored
   * from an old copy.
   */
  #remind(peer: NodeId): ReplicaEffect[] {
    const dependencies = new Map(
      missingDependencies(this.#database).filter(
        ([origin, head]) => head !== VERSION_MAX && originNode(origin) === peer,
      ),
    );
    return dependencies.size === 0 ? [] : [{ kind: "frame", to: peer, frame: { kind: "repairing", dependencies } }];
  }

  /**
   * Records the dependencies that a peer announces for its next changes. If the frame lists only this node's versions,
   * it is instead a reminder that the peer still needs them (see `#remind`).
   */
  onRepairing(dependencies: Heads, now: Now): ReplicaEffect[] {
    const ownNode = originNode(this.#database.origin);
    const isReminder = [...dependencies.keys()].every((origin) => originNode(origin) === ownNode);
    if (!isReminder) this.#addDependencies(dependencies);
    return this.#diskCheck.onOwnVersion(dependencies.get(this.#database.origin) ?? 0, now);
  }

  #addDependencies(dependencies: Heads): void {
    for (const [origin, head] of dependencies) {
      if (origin !== this.#database.origin)
        this.#newDependencies.set(origin, Math.max(head, this.#newDependencies.get(origin) ?? 0));
    }
  }

  /** Handles the end of a peer's response, and compares again immediately if there may be more to fetch. */
  onRepaired(from: NodeId, { isComplete }: Extract<Frame, { kind: "repaired" }>, now: Now): ReplicaEffect[] {
    this.#antiEntropy.onRepaired(from);
    this.#diskCheck.onAnswered(from, now);
    // There may be more if the response was incomplete, or if other peers' reports were postponed for this response.
    const shouldCompareAgain = (!isComplete || this.#fullReports.onAnswered(from)) && this.#hasAdvanced();
    return shouldCompareAgain ? this.compareWith(from, now) : [];
  }

  /** Requests missing versions from a member, except those already on their way. */
  want(
    from: NodeId,
    gaps: readonly OriginRanges[],
    now: Now,
    timeoutMs = this.#config.gossip.wantTimeoutMs,
  ): ReplicaEffect[] {
    if (this.#planner.isCopying) return [];
    // A database that cannot write requests nothing, or peers would resend the same growing backlog in every round.
    if (this.#database.refusesWrites === true) return [];
    const { wantVersionsMax, spansMax } = this.#config.gossip;
    const wants: OriginRanges[] = [];
    let versionsLeft = wantVersionsMax;
    for (const { origin, versions } of gaps) {
      if (origin === this.#database.origin) continue;
      const missing = versions
        .subtract(this.#excludedVersions(from, origin, now))
        .take(versionsLeft)
        .takeSpans(spansMax);
      if (missing.isEmpty) continue;
      wants.push({ origin, versions: missing });
      versionsLeft -= missing.size;
    }
    if (wants.length === 0) return [];
    this.#antiEntropy.noteRequested(from, wants, now, timeoutMs);
    return [{ kind: "frame", to: from, frame: { kind: "want", wants } }];
  }

  /** Whether the last request has brought anything new. If not, repeating it at once would loop. */
  #hasAdvanced(): boolean {
    return this.#database.held.revision !== this.#revisionAtRequest;
  }

  /**
   * The versions not to request from this peer: those that are buffered or already requested, and all versions of an
   * origin whose timestamps are too far ahead to be applied. They are excluded before the size limit of a request is
   * applied, because they could otherwise fill every request, and the real gap would never close.
   */
  #excludedVersions(from: NodeId, origin: OriginId, now: Now): Ranges {
    if (this.#early.has(origin)) return Ranges.of(1, VERSION_MAX);
    return this.#inbox.parkedVersions(origin).union(this.#antiEntropy.requested(origin, now, from));
  }
}

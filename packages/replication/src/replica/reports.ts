/**
 * Builds the frames in which this member tells a peer which versions (transactions) it holds from each writer (origin).
 * There are three sizes: `sum` has only hashes, `recent` lists the origins that have changed recently, and `holdings`
 * lists all origins. A report is flagged as durable if its versions are on disk, which peers need to know before they
 * purge tombstones.
 */
import { holdingsWithin, type NodeId, type Now } from "@patina/base";
import { type Frame, NOT_COMPARABLE, RecentOrigins, type Report } from "@patina/gossip";
import type { AgentConfig } from "../config.js";
import type { DatabasePort } from "../ports.js";
import type { ReplicaEffect } from "./replica-effect.js";
import type { DurableHoldings, TombstoneGc } from "./tombstone-gc.js";

/** A peer may respond to a report with one of its own, but never to a reply. */
export const INVITING_REPLY = { isReply: false } as const;
export const AS_REPLY = { isReply: true } as const;

export interface ReportsParts {
  readonly database: DatabasePort;
  readonly config: AgentConfig;
  readonly tombstoneGc: TombstoneGc;
}

export class Reports {
  readonly #parts: ReportsParts;
  readonly #recentOrigins: RecentOrigins;
  /** The revision of the last durable report that each peer was sent. */
  readonly #reportedRevisions = new Map<NodeId, number>();

  constructor({ database, config, tombstoneGc }: ReportsParts) {
    this.#parts = { database, config, tombstoneGc };
    this.#recentOrigins = new RecentOrigins(database.held, config.gossip);
  }

  onRound(now: Now): void {
    this.#recentOrigins.age(now);
  }

  forgetPeer(peer: NodeId): void {
    this.#reportedRevisions.delete(peer);
  }

  sum(to: NodeId, { isReply }: Pick<Report, "isReply">): ReplicaEffect {
    const { database } = this.#parts;
    // The hash of all rows is unavailable while it may rightly differ from a peer's, as with a change in quarantine.
    const digest = database.comparableDigest() ?? NOT_COMPARABLE;
    return frameTo(to, {
      kind: "sum",
      holdingsHash: database.held.hash(),
      digest,
      isReply,
      isDurable: this.#areCurrentVersionsDurable,
    });
  }

  /** Reports the versions that are held now, whether or not they are on disk yet. */
  current(to: NodeId, { isReply }: Pick<Report, "isReply">): ReplicaEffect {
    return this.#report(to, { isReply, isDurable: this.#areCurrentVersionsDurable });
  }

  /**
   * Lists the versions that were on disk at the last fsync, unless the peer already has that list. A `sum` can replace
   * this only if its hash equals the peer's own, which never happens in a busy cluster.
   */
  durable(to: NodeId): ReplicaEffect[] {
    const lastFsync = this.#parts.tombstoneGc.durable;
    if (lastFsync === undefined || this.#reportedRevisions.get(to) === lastFsync.revision) return [];
    this.#reportedRevisions.set(to, lastFsync.revision);
    // The report is flagged as a reply, so that the peer does not send a report in return.
    return [this.#report(to, { isReply: true, isDurable: true }, lastFsync)];
  }

  /** Responds to a peer that found a short (`recent`) report insufficient, and has sent back that report's flags. */
  repeatInFull(to: NodeId, { isReply, isDurable: wasShortReportDurable }: Report): ReplicaEffect[] {
    const lastFsync = this.#parts.tombstoneGc.durable;
    const current = this.#fullReport(to, { isReply, isDurable: this.#areCurrentVersionsDurable });
    // A durable report needs a durable replacement. If `current` is not one, the last fsync is reported as well.
    const stillOwesDurableReport = wasShortReportDurable && !this.#areCurrentVersionsDurable;
    if (stillOwesDurableReport && lastFsync !== undefined)
      return [current, this.#fullReport(to, { isReply: true, isDurable: true }, lastFsync)];
    return [current];
  }

  /**
   * Whether all held versions are on disk and no dependency is missing. Peers purge tombstones only on such a report.
   */
  get #areCurrentVersionsDurable(): boolean {
    return this.#parts.database.isDurable && this.#parts.database.isComplete;
  }

  /**
   * Builds a short report if possible, and otherwise a full one. It describes `lastFsync` if that is given, and
   * otherwise the current versions.
   */
  #report(to: NodeId, flags: Report, lastFsync?: DurableHoldings): ReplicaEffect {
    const recent = this.#recentOrigins.describe(lastFsync);
    return recent === undefined
      ? this.#fullReport(to, flags, lastFsync)
      : frameTo(to, { kind: "recent", ...recent, ...flags });
  }

  #fullReport(to: NodeId, flags: Report, lastFsync?: DurableHoldings): ReplicaEffect {
    const { database, config } = this.#parts;
    // A peer accepts only `spansMax` gaps in an origin's versions, so any versions beyond them are left out.
    const holdings = holdingsWithin(lastFsync?.holdings ?? database.holdings(), config.gossip.spansMax);
    return frameTo(to, { kind: "holdings", holdings, ...flags });
  }
}

function frameTo(to: NodeId, frame: Frame): ReplicaEffect {
  return { kind: "frame", to, frame };
}

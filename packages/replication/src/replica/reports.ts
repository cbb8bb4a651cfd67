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
   * Reports the versions that were on disk at the last sync, once per sync and peer. A busy cluster needs this separate
   * report, because two members never hold the same versions, and a `sum` with a different hash says nothing about
   * them.
   */
  durable(to: NodeId): ReplicaEffect[] {
    const lastDiskSync = this.#parts.tombstoneGc.durable;
    if (lastDiskSync === undefined || this.#reportedRevisions.get(to) === lastDiskSync.revision) return [];
    this.#reportedRevisions.set(to, lastDiskSync.revision);
    // The report is flagged as a reply, so that the peer does not send a report in return.
    return [this.#report(to, { isReply: true, isDurable: true }, lastDiskSync)];
  }

  /** Repeats a `recent` report in full, for a peer that differs in the origins which that report left out. */
  repeatInFull(to: NodeId, { isReply, isDurable: wasShortReportDurable }: Report): ReplicaEffect[] {
    const lastDiskSync = this.#parts.tombstoneGc.durable;
    const current = this.#fullReport(to, { isReply, isDurable: this.#areCurrentVersionsDurable });
    const stillOwesDurableReport = wasShortReportDurable && !this.#areCurrentVersionsDurable;
    if (stillOwesDurableReport && lastDiskSync !== undefined)
      return [current, this.#fullReport(to, { isReply: true, isDurable: true }, lastDiskSync)];
    return [current];
  }

  /**
   * Whether all held versions are on disk and no dependency is missing. Peers purge tombstones only on such a report.
   */
  get #areCurrentVersionsDurable(): boolean {
    return this.#parts.database.isDurable && this.#parts.database.isComplete;
  }

  /**
   * Builds a short report if possible, and otherwise a full one. It describes `lastDiskSync` if that is given, and
   * otherwise the current versions.
   */
  #report(to: NodeId, flags: Report, lastDiskSync?: DurableHoldings): ReplicaEffect {
    const recent = this.#recentOrigins.describe(lastDiskSync);
    return recent === undefined
      ? this.#fullReport(to, flags, lastDiskSync)
      : frameTo(to, { kind: "recent", ...recent, ...flags });
  }

  #fullReport(to: NodeId, flags: Report, lastDiskSync?: DurableHoldings): ReplicaEffect {
    const { database, config } = this.#parts;
    // A peer accepts only `spansMax` gaps in an origin's versions, so any versions beyond them are left out.
    const holdings = holdingsWithin(lastDiskSync?.holdings ?? database.holdings(), config.gossip.spansMax);
    return frameTo(to, { kind: "holdings", holdings, ...flags });
  }
}

function frameTo(to: NodeId, frame: Frame): ReplicaEffect {
  return { kind: "frame", to, frame };
}

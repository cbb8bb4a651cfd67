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
    const digest = database.comparableDigest() ?? NOT_COMPARABLE;
    return frameTo(to, {
      kind: "sum",
      holdingsHash: database.held.hash(),
      digest,
      isReply,
      isDurable: this.#isDurable,
    });
  }

  /** Reports the versions that are held now, whether or not they are on disk yet. */
  current(to: NodeId, { isReply }: Pick<Report, "isReply">): ReplicaEffect {
    return this.#report(to, { isReply, isDurable: this.#isDurable });
  }

  /**
   * Reports the versions that were on disk at the last sync, once per sync and peer. A busy cluster needs this separate
   * report, because two members never hold the same versions, and a `sum` with a different hash says nothing about
   * them.
   */
  durable(to: NodeId): ReplicaEffect[] {
    const { durable } = this.#parts.tombstoneGc;
    if (durable === undefined || this.#reportedRevisions.get(to) === durable.revision) return [];
    this.#reportedRevisions.set(to, durable.revision);
    // The report is flagged as a reply, so that the peer does not send a report in return.
    return [this.#report(to, { isReply: true, isDurable: true }, durable)];
  }

  /** Repeats a `recent` report in full, for a peer that differs in the origins which that report left out. */
  repeatInFull(to: NodeId, { isReply, isDurable }: Report): ReplicaEffect[] {
    const { durable } = this.#parts.tombstoneGc;
    const current = this.#fullReport(to, { isReply, isDurable: this.#isDurable });
    // If the short report was durable but the current versions are not, also send the versions of the last disk sync.
    if (!isDurable || this.#isDurable || durable === undefined) return [current];
    return [current, this.#fullReport(to, { isReply: true, isDurable: true }, durable)];
  }

  /**
   * Whether all held versions are on disk and no dependency is missing. Peers purge tombstones only on such a report.
   */
  get #isDurable(): boolean {
    return this.#parts.database.isDurable && this.#parts.database.isComplete;
  }

  /**
   * Builds a short report if possible, and otherwise a full one. It describes `earlier` if that is given, and otherwise
   * the current versions.
   */
  #report(to: NodeId, flags: Report, earlier?: DurableHoldings): ReplicaEffect {
    const recent = this.#recentOrigins.describe(earlier);
    return recent === undefined
      ? this.#fullReport(to, flags, earlier)
      : frameTo(to, { kind: "recent", ...recent, ...flags });
  }

  #fullReport(to: NodeId, flags: Report, earlier?: DurableHoldings): ReplicaEffect {
    const { database, config } = this.#parts;
    const holdings = holdingsWithin(earlier?.holdings ?? database.holdings(), config.gossip.spansMax);
    return frameTo(to, { kind: "holdings", holdings, ...flags });
  }
}

function frameTo(to: NodeId, frame: Frame): ReplicaEffect {
  return { kind: "frame", to, frame };
}

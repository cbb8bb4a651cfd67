/**
 * Members find out what they have missed by exchanging lists such as "I have writer A's transactions (versions) 1-40,
 * and writer B's 1-7". This class builds the messages (frames) with this member's list. A full list has every writer
 * (origin) that the cluster has ever had. A short list has only the recently active writers, and a hash of the rest.
 *
 * Both describe the current versions, unless the caller passes `atLastFsync` to describe the versions on disk.
 */
import { truncateToMaxGaps, type Now } from "@patina/base";
import { type Frame, RecentOrigins, type Report } from "@patina/gossip";
import type { AgentConfig } from "../config.js";
import type { DatabasePort } from "../ports.js";
import type { DurableHoldings } from "./tombstone-gc.js";

export class VersionLists {
  readonly #database: DatabasePort;
  readonly #config: AgentConfig;
  readonly #recentOrigins: RecentOrigins;

  constructor(database: DatabasePort, config: AgentConfig) {
    this.#database = database;
    this.#config = config;
    this.#recentOrigins = new RecentOrigins(database.held, config.gossip);
  }

  shortIfPossible(flags: Report, atLastFsync?: DurableHoldings): Frame {
    const recent = this.#recentOrigins.shortReport(atLastFsync);
    return recent === undefined ? this.full(flags, atLastFsync) : { kind: "recent", ...recent, ...flags };
  }

  full(flags: Report, atLastFsync?: DurableHoldings): Frame {
    const allVersions = atLastFsync?.holdings ?? this.#database.holdings();
    // A peer accepts only `spansMax` gaps in an origin's versions, so any versions beyond them are left out.
    const holdings = truncateToMaxGaps(allVersions, this.#config.gossip.spansMax);
    return { kind: "holdings", holdings, ...flags };
  }

  /** Call it regularly, so that idle origins drop out of the short list. */
  onRound(now: Now): void {
    this.#recentOrigins.startNewPeriodIfDue(now);
  }
}

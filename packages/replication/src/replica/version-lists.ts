/**
 * Builds the messages (frames) that list this member's transactions (versions) for each writer (origin). A full list
 * has every origin. A short list has only the origins that have changed recently, and a hash of the rest.
 *
 * Both describe the current versions, or those of `savedState` if it is given. `flags` are copied into the frame.
 */
import { holdingsWithin, type Now } from "@patina/base";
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

  shortIfPossible(flags: Report, savedState?: DurableHoldings): Frame {
    const recent = this.#recentOrigins.describe(savedState);
    return recent === undefined ? this.full(flags, savedState) : { kind: "recent", ...recent, ...flags };
  }

  full(flags: Report, savedState?: DurableHoldings): Frame {
    const allVersions = savedState?.holdings ?? this.#database.holdings();
    // A peer accepts only `spansMax` gaps in an origin's versions, so any versions beyond them are left out.
    const holdings = holdingsWithin(allVersions, this.#config.gossip.spansMax);
    return { kind: "holdings", holdings, ...flags };
  }

  /** Call it regularly, so that idle origins drop out of the short list. */
  onRound(now: Now): void {
    this.#recentOrigins.age(now);
  }
}

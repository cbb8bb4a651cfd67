/**
 * Limits how often a background task scans the version vector (`database.held`). The vector has an entry for every
 * database that has ever written to the cluster (origin), so scans get slower as hosts are replaced.
 *
 * Up to `wholeOriginsMax` entries, there is no limit. Each further entry adds `restPerOriginMs` to the pause.
 */
import type { Now } from "@patina/base";
import type { AgentConfig } from "../config.js";
import type { DatabasePort } from "../ports.js";

export class ScanThrottle {
  readonly #database: DatabasePort;
  readonly #config: AgentConfig;
  #lastScanMs = -Infinity;

  constructor(database: DatabasePort, config: AgentConfig) {
    this.#database = database;
    this.#config = config;
  }

  isTooSoon({ monotonicMs }: Now): boolean {
    const { restPerOriginMs, gossip } = this.#config;
    const excessOrigins = this.#database.held.size - gossip.wholeOriginsMax;
    return monotonicMs - this.#lastScanMs < excessOrigins * restPerOriginMs;
  }

  noteScan({ monotonicMs }: Now): void {
    this.#lastScanMs = monotonicMs;
  }
}

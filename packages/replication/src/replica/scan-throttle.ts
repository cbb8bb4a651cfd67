/**
 * Spaces out a task that visits every origin (database that has ever written to the cluster). Each origin beyond
 * `wholeOriginsMax` lengthens the pause between two scans. A cluster with fewer origins is never throttled.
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

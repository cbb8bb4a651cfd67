/**
 * Tells a region about wrong rows that this router has found in the global index. A row is wrong if it is invalid, or
 * if it lists an app that the region says it does not have. The region's publisher then audits and repairs its rows. A
 * lost report does no harm, because the publisher's regular audit finds the same rows. The API calls these reports
 * "doubts".
 */
import { PatinaClient } from "@patina/api";
import { messageOf } from "@patina/base";
import { API } from "@patina/contract";
import type { Logger } from "@patina/telemetry";

export interface Doubt {
  readonly region: string;
  /** The row's app, or undefined for the region's heartbeat row. */
  readonly app?: string;
  readonly reason: string;
}

/** Wrong rows are collected for this long, so that many of them are sent in one request. */
const GATHER_MS = 250;
/** The most rows in one request to a region. Further rows are dropped. */
const PER_REGION_MAX = 1000;
const TIMEOUT_MS = 2000;

export class Doubts {
  readonly #apisOf: (region: string) => readonly string[];
  readonly #log: Logger;
  readonly #waiting = new Map<string, Map<string, Doubt>>();
  #timer: NodeJS.Timeout | undefined;

  constructor(apisOf: (region: string) => readonly string[], log: Logger) {
    this.#apisOf = apisOf;
    this.#log = log;
  }

  tell(doubt: Doubt): void {
    const ofRegion = this.#waiting.get(doubt.region) ?? new Map<string, Doubt>();
    if (ofRegion.size < PER_REGION_MAX) ofRegion.set(doubt.app ?? "", doubt);
    this.#waiting.set(doubt.region, ofRegion);
    this.#timer ??= setTimeout(() => void this.#send(), GATHER_MS);
  }

  close(): void {
    clearTimeout(this.#timer);
    this.#waiting.clear();
  }

  async #send(): Promise<void> {
    const waiting = [...this.#waiting];
    this.#waiting.clear();
    this.#timer = undefined;
    await Promise.all(waiting.map(async ([region, doubts]) => this.#sendTo(region, [...doubts.values()])));
  }

  /** Sends the rows to the region's publisher, which is always the first agent in the region's list. */
  async #sendTo(region: string, doubts: readonly Doubt[]): Promise<void> {
    const [border] = this.#apisOf(region);
    if (border === undefined) return;
    const rows = doubts.map(({ app, reason }) => ({ app: app ?? null, reason }));
    try {
      await new PatinaClient(border, { timeoutMs: TIMEOUT_MS }).call(API.reportDoubts, { body: { rows } });
    } catch (thrown) {
      this.#log.debug({ region, reason: messageOf(thrown) }, "cannot report invalid rows to their region");
    }
  }
}

/**
 * Tells a region about wrong index rows: a route that it denies, or an invalid row. Its border then compares and repairs the
 * index. A lost message does no harm, since the border's regular audit finds the same.
 */
import { PatinaClient } from "@patina/api";
import { messageOf } from "@patina/base";
import { API } from "@patina/contract";
import type { Logger } from "@patina/telemetry";

export interface Doubt {
  readonly region: string;
  /** The row's app; undefined for the region's own row. */
  readonly app?: string;
  readonly reason: string;
}

/** Reports are collected for this long, so that many denials become one message. */
const GATHER_MS = 250;
/** Reports per region and message. Further ones are dropped. */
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

  /** The first of a region's agents is its publishing border. */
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

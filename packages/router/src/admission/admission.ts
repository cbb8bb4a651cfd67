/**
 * Routers hold the global index, whose rows say, for example, that `web` runs in iad. One agent of each region, its
 * publisher, sends them the region's rows and heartbeats. This file decides whether a router accepts such a request.
 *
 * A publisher may write only its own region's rows, and at a limited rate. Two more rules keep wrong rows from lasting:
 * - No timestamp may be far in the future, because that row would win against every correct row until then.
 * - The region's generation, which rises with each restore from a backup, must be current. Rows from before a restore
 *   would be served until the region next checks the index.
 */
import { type Hlc, hlcToMs, type Now } from "@patina/base";

export interface AdmissionConfig {
  /**
   * The sustained rate and the burst size for each region. A large region's first publication therefore takes a while.
   */
  readonly rowsPerSecond: number;
  readonly rowsBurst: number;
  /**
   * The most rows that a region may have in the index. It exceeds a publisher's own limit, because two publishers of a
   * full region may choose different apps.
   */
  readonly rowsMax: number;
  /** How far a row's timestamp may be ahead of this agent's clock. */
  readonly aheadMaxMs: number;
  /** How far a generation may be ahead of the last known one. Each restore adds one. */
  readonly generationStepMax: number;
  /** The most regions whose rate is tracked. Beyond that, the least recently active region is forgotten. */
  readonly regionsMax: number;
}

export const defaultAdmissionConfig: AdmissionConfig = {
  rowsPerSecond: 5_000,
  rowsBurst: 50_000,
  rowsMax: 1_200_000,
  aheadMaxMs: 60_000,
  generationStepMax: 1_000,
  regionsMax: 1_000,
};

export interface Publication {
  readonly region: string;
  readonly generation: number;
  /** The timestamp of each row in the request, by a hybrid logical clock. */
  readonly stamps: readonly Hlc[];
  /** For a heartbeat, when the publisher signed the request, in Unix ms by its own clock. */
  readonly sentMs?: number | undefined;
}

/** What the router's index already has from the region. */
export interface KnownRegion {
  /** 0 for an unknown region. */
  readonly generation: number;
  readonly rows: number;
  /** When the last accepted heartbeat was sent; undefined without one. */
  readonly heartbeat: { readonly generation: number; readonly sentMs: number } | undefined;
}

export type Refusal = {
  readonly code:
    | "region-foreign"
    | "region-replaced"
    | "request-late"
    | "too-many"
    | "clock-ahead"
    | "generation-ahead";
  readonly reason: string;
};

interface Bucket {
  tokens: number;
  atMs: number;
}

export class Admission {
  readonly #config: AdmissionConfig;
  readonly #buckets = new Map<string, Bucket>();

  constructor(config: AdmissionConfig = defaultAdmissionConfig) {
    this.#config = config;
  }

  /**
   * Returns why the publication is rejected, or undefined to accept it. `holder` is the region in the sender's
   * certificate, or undefined if no certificate is required.
   */
  judge(holder: string | undefined, publication: Publication, known: KnownRegion, now: Now): Refusal | undefined {
    const { region, generation, stamps } = publication;
    const { aheadMaxMs, generationStepMax, rowsMax } = this.#config;
    if (holder !== undefined && holder !== region) {
      return { code: "region-foreign", reason: `region ${holder} may not write rows of region ${region}` };
    }
    if (generation < known.generation) {
      const reason = `region ${region} was replaced: generation ${known.generation} is publishing, but this request is from generation ${generation}`;
      return { code: "region-replaced", reason };
    }
    if (isLate(publication, known.heartbeat)) {
      return { code: "request-late", reason: `region ${region} already sent this heartbeat or a later one` };
    }
    if (generation > known.generation + generationStepMax) {
      return { code: "generation-ahead", reason: `generation ${generation} does not follow ${known.generation}` };
    }
    const latestMs = stamps.reduce((latest, stamp) => Math.max(latest, hlcToMs(stamp)), 0);
    if (latestMs > now.wallMs + aheadMaxMs) {
      const aheadMs = Math.round(latestMs - now.wallMs);
      return { code: "clock-ahead", reason: `a row is stamped ${aheadMs} ms ahead of this agent's clock` };
    }
    if (known.rows > rowsMax) {
      return {
        code: "too-many",
        reason: `the index has ${known.rows} rows of region ${region}, but the limit is ${rowsMax}`,
      };
    }
    // A request without rows, such as a heartbeat, costs as much as one row.
    if (!this.#take(region, Math.max(1, stamps.length), now.monotonicMs)) {
      return {
        code: "too-many",
        reason: `region ${region} writes more than ${this.#config.rowsPerSecond} rows a second`,
      };
    }
    return undefined;
  }

  /** A token bucket: unused rows accumulate up to the burst. */
  #take(region: string, rows: number, nowMs: number): boolean {
    const { rowsPerSecond, rowsBurst, regionsMax } = this.#config;
    const before = this.#buckets.get(region) ?? { tokens: rowsBurst, atMs: nowMs };
    const tokens = Math.min(rowsBurst, before.tokens + ((nowMs - before.atMs) / 1000) * rowsPerSecond);
    const isEnough = tokens >= rows;
    // Deleting the entry first keeps the map in order of the regions' last activity.
    this.#buckets.delete(region);
    this.#buckets.set(region, { tokens: isEnough ? tokens - rows : tokens, atMs: nowMs });
    const [oldest] = this.#buckets.keys();
    if (this.#buckets.size > regionsMax && oldest !== undefined) this.#buckets.delete(oldest);
    return isEnough;
  }
}

/** True for a delayed heartbeat, and for one that was recorded and sent again. */
function isLate({ generation, sentMs }: Publication, last: KnownRegion["heartbeat"]): boolean {
  return sentMs !== undefined && generation === last?.generation && Math.floor(sentMs) <= last.sentMs;
}

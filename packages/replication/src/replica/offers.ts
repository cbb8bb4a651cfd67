/**
 * Detects replication that makes no progress, whatever the cause. A peer offers a version by reporting that it holds
 * it. For each origin, this class tracks the first offered version that is missing here, and reports it as overdue if
 * peers have kept offering it for a minute.
 */
import { holds, type Now, type OriginId, type Ranges } from "@patina/base";
import type { DatabasePort } from "../ports.ts";

/**
 * A version is overdue after this long. If no peer offers it for this long, it may be lost, and is no longer tracked.
 */
const OVERDUE_AFTER_MS = 60_000;
/** The maximum number of tracked origins. Others are added when there is room. */
const ORIGINS_MAX = 256;

export interface Overdue {
  readonly origin: OriginId;
  readonly forMs: number;
}

/** The first missing version of an origin. */
interface Offer {
  readonly version: number;
  /** When a peer first offered the version, on the monotonic clock. */
  readonly firstMs: number;
  /** When a peer last offered the version. */
  lastMs: number;
}

export class Offers {
  readonly #database: Pick<DatabasePort, "held">;
  readonly #offers = new Map<OriginId, Offer>();

  constructor(database: Pick<DatabasePort, "held">) {
    this.#database = database;
  }

  /** Records that a peer holds these versions, which this replica lacks. */
  note(origin: OriginId, versions: Ranges, { monotonicMs }: Now): void {
    const version = versions.spans[0]?.[0];
    if (version === undefined) return;
    const offer = this.#pendingOffer(origin, monotonicMs);
    if (offer !== undefined && versions.has(offer.version)) offer.lastMs = monotonicMs;
    if (offer === undefined && this.#offers.size < ORIGINS_MAX)
      this.#offers.set(origin, { version, firstMs: monotonicMs, lastMs: monotonicMs });
  }

  /** The origin that has been awaited longest, if it is overdue. */
  overdue({ monotonicMs }: Now): Overdue | undefined {
    // The map is in order of insertion, so the oldest offer comes first.
    for (const origin of this.#offers.keys()) {
      // If the offer has just been dropped, the defaults give a duration of 0, so the origin is skipped.
      const { firstMs = 0, lastMs = 0 } = this.#pendingOffer(origin, monotonicMs) ?? {};
      if (lastMs - firstMs >= OVERDUE_AFTER_MS) return { origin, forMs: lastMs - firstMs };
    }
    return undefined;
  }

  /** Returns the origin's tracked offer, or drops it if its version has arrived or is no longer offered. */
  #pendingOffer(origin: OriginId, nowMs: number): Offer | undefined {
    const offer = this.#offers.get(origin);
    if (offer === undefined) return undefined;
    if (nowMs - offer.lastMs < OVERDUE_AFTER_MS && !holds(this.#database.held.get(origin), offer.version)) return offer;
    this.#offers.delete(origin);
    return undefined;
  }
}

/** Notices that a version which peers keep offering does not arrive, whatever the cause. */
import { holds, type Now, type OriginId, type Ranges } from "@patina/base";
import type { StorePort } from "../ports.js";

/** A version is overdue after this long. One that no peer has offered for as long may be lost, and is no longer followed. */
const OVERDUE_AFTER_MS = 60_000;
/** Further origins are followed once there is room. */
const ORIGINS_MAX = 256;

export interface Overdue {
  readonly origin: OriginId;
  readonly forMs: number;
}

/** The first missing version of an origin. */
interface Offer {
  readonly version: number;
  readonly firstMs: number;
  lastMs: number;
}

export class Offers {
  readonly #store: Pick<StorePort, "held">;
  readonly #offers = new Map<OriginId, Offer>();

  constructor(store: Pick<StorePort, "held">) {
    this.#store = store;
  }

  /** A peer holds these versions, and this copy does not. */
  note(origin: OriginId, versions: Ranges, { monotonicMs }: Now): void {
    const version = versions.spans[0]?.[0];
    if (version === undefined) return;
    const offer = this.#open(origin, monotonicMs);
    if (offer !== undefined && versions.has(offer.version)) offer.lastMs = monotonicMs;
    if (offer === undefined && this.#offers.size < ORIGINS_MAX)
      this.#offers.set(origin, { version, firstMs: monotonicMs, lastMs: monotonicMs });
  }

  /** The origin that has been awaited longest, if it is overdue. */
  overdue({ monotonicMs }: Now): Overdue | undefined {
    for (const origin of this.#offers.keys()) {
      const { firstMs = 0, lastMs = 0 } = this.#open(origin, monotonicMs) ?? {};
      if (lastMs - firstMs >= OVERDUE_AFTER_MS) return { origin, forMs: lastMs - firstMs };
    }
    return undefined;
  }

  #open(origin: OriginId, nowMs: number): Offer | undefined {
    const offer = this.#offers.get(origin);
    if (offer === undefined) return undefined;
    if (nowMs - offer.lastMs < OVERDUE_AFTER_MS && !holds(this.#store.held.get(origin), offer.version)) return offer;
    this.#offers.delete(origin);
    return undefined;
  }
}

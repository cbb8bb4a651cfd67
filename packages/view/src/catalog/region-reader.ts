/**
 * Reads one region's apps for the catalog, which lists all apps for the Consul API and Prometheus. It also says how far
 * out of date they may be. An app's state in the region (its "part") comes from one of two places:
 *
 * - Normally, an agent of the region pushes it over a connection (`link`), which caches it in `link.mirror`.
 * - If this worker's replica of its own region has fallen behind, for example because its disk is full, it fetches some
 *   apps through a router instead. These "borrowed" states take precedence.
 */
import type { RegionMachines } from "@patina/endpoints";
import type { Clock } from "../clock.js";
import { machinesIn, type RegionLink } from "../sources/region-answers.js";
import type { RegionPart } from "../wire/messages.js";
import type { BorrowedRegion } from "../worker/borrowed-region.js";
import { linkLagMs } from "./link-lag.js";

/** `leftOut` counts the machines that were omitted because the app has too many. */
export type AppInRegion = RegionMachines & { readonly leftOut?: number };

/** The pause between the requests of `whenCurrent`. */
const ASK_AGAIN_MS = 5;

export class RegionReader {
  readonly name: string;
  readonly link: RegionLink;
  /**
   * Whether the region is unreachable (`lost`), has only just come back (`returning`), or is live (undefined). The
   * catalog copies this from the link, and discards its cached lists whenever it does.
   */
  contact: RegionLink["contact"];
  readonly #borrowed: BorrowedRegion | undefined;
  readonly #clock: Clock;

  constructor(name: string, link: RegionLink, borrowed: BorrowedRegion | undefined, clock: Clock) {
    this.name = name;
    this.link = link;
    this.contact = link.contact;
    this.#borrowed = borrowed;
    this.#clock = clock;
  }

  part(app: string): RegionPart | undefined {
    const part = this.link.mirror.get(app)?.part;
    return this.#borrowed?.replacementFor(app, part)?.part ?? part;
  }

  /** Leaves out destroyed machines. Undefined for an app with no machines left, and no moves between regions. */
  machines(app: string): AppInRegion | undefined {
    const part = this.part(app);
    if (part === undefined) return undefined;
    const { machines, ...details } = machinesIn(part);
    const instances = machines.filter(({ state }) => state !== "destroyed");
    if (instances.length === 0 && details.moves === undefined) return undefined;
    const { contact, name: region } = this;
    return contact === undefined ? { ...details, region, instances } : { ...details, contact, region, instances };
  }

  /** How far out of date this app, or any app, may be. The result is at least `minMs`. */
  ageMs(app: string | undefined, minMs: number): number {
    const nowMs = this.#clock.monotonicMs();
    if (app === undefined) return Math.ceil(Math.max(minMs, linkLagMs(this.link, undefined, nowMs)));

    const pushed = this.link.mirror.get(app);
    const borrowed = this.#borrowed?.replacementFor(app, pushed?.part);
    if (borrowed === undefined) return Math.ceil(Math.max(minMs, linkLagMs(this.link, pushed, nowMs)));

    // A borrowed state may include rows from the stale local replica, and is as old as its oldest source.
    const ageOfLocalRowsMs = borrowed.staleMs;
    const ageWhenSentMs = borrowed.part.age_ms ?? 0;
    const routerLagMs = borrowed.ageMs(nowMs);
    return Math.max(minMs, ageOfLocalRowsMs, ageWhenSentMs, routerLagMs);
  }

  /** Pings the region until it confirms that the app's changes up to `sinceMs` have arrived, or `withinMs` is over. */
  whenCurrent(app: string, sinceMs: number, withinMs: number, done: () => void): void {
    const { link } = this;
    const clock = this.#clock;
    const check = (): void => {
      if (this.#confirmedUpToMs(app) > sinceMs || clock.monotonicMs() - sinceMs >= withinMs) done();
      else clock.after(ASK_AGAIN_MS, () => link.ask(undefined, check)); // A request for no app serves as a ping.
    };
    check();
  }

  /** Each response advances the time of the whole mirror. An app whose updates are delayed has a time of its own. */
  #confirmedUpToMs(app: string): number {
    const { mirror } = this.link;
    const entry = mirror.get(app);
    return entry === undefined ? mirror.currentAtMs : mirror.currentAtOf(entry);
  }
}

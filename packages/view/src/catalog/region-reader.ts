/**
 * Reads one region's apps, and their ages, for the catalog of all apps. An app's state (its "part") comes from the
 * cache (`mirror`) of the link to that region. A worker whose own replica is stale reads some apps through a router
 * instead, and these "borrowed" states take precedence.
 */
import type { RegionMachines } from "@patina/endpoints";
import type { Clock } from "../clock.js";
import { machinesIn, type RegionLink } from "../sources/region-answers.js";
import type { RegionPart } from "../wire/messages.js";
import type { BorrowedRegion } from "../worker/borrowed-region.js";

export type AppInRegion = RegionMachines & { readonly leftOut?: number };

/** The pause between the requests of `whenCurrent`. */
const ASK_AGAIN_MS = 5;

export class RegionReader {
  readonly name: string;
  readonly link: RegionLink;
  /** Whether the region was lost or returning when the catalog's lists were built. */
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
    const { mirror, failure, staleness } = this.link;
    const entry = app === undefined ? undefined : mirror.get(app);
    const nowMs = this.#clock.monotonicMs();
    const borrowed = app === undefined ? undefined : this.#borrowed?.replacementFor(app, entry?.part);
    if (borrowed !== undefined) {
      // A borrowed state is as old as its oldest source. `staleMs` covers any rows added from the stale replica.
      const ageWhenSentMs = borrowed.part.age_ms ?? 0;
      const ageThroughRouterMs = borrowed.ageMs(nowMs);
      return Math.max(minMs, borrowed.staleMs, ageWhenSentMs, ageThroughRouterMs);
    }

    // Find the last time at which the cache had all of the app's changes. On a working link that is now, unless this
    // app's updates have stopped (`staleSinceMs`), or the sender has reported them as delayed (`lateSinceMs`).
    const linkCurrentAtMs = failure === undefined ? nowMs : mirror.currentAtMs;
    const appCurrentAtMs = entry?.staleSinceMs ?? entry?.lateSinceMs ?? linkCurrentAtMs;
    // The sending agent may itself be behind its region, either for this app or with its whole replica. It reports
    // the app's lag as `age_ms`, which has kept growing since the state arrived at `atMs`.
    const appBehindMs = entry?.part?.age_ms === undefined ? 0 : entry.part.age_ms + nowMs - entry.atMs;
    const replicaBehindMs = staleness.msAt(nowMs);
    return Math.ceil(Math.max(minMs, nowMs - appCurrentAtMs, appBehindMs, replicaBehindMs));
  }

  /** Pings the region until it confirms that the app's changes up to `sinceMs` have arrived, or `withinMs` is over. */
  whenCurrent(app: string, sinceMs: number, withinMs: number, done: () => void): void {
    const { link } = this;
    const clock = this.#clock;
    const check = (): void => {
      const mirrorEntry = link.mirror.get(app);
      const currentAtMs = mirrorEntry === undefined ? link.mirror.currentAtMs : link.mirror.currentAtOf(mirrorEntry);
      // Each response of the region advances `currentAtMs`, even if the request names no app.
      if (currentAtMs > sinceMs || clock.monotonicMs() - sinceMs >= withinMs) done();
      else clock.after(ASK_AGAIN_MS, () => link.ask(undefined, check));
    };
    check();
  }
}

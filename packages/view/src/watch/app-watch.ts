/**
 * The state of one watched app in each region, with its latest changes, so that a returning watcher can resume. A token names a
 * position in this history. A token of another agent, or one that is too old, starts over with a notice.
 */
import { assert } from "@patina/base";
import { type Endpoint, type EndpointRules, endpointsToUse } from "@patina/endpoints";
import { endpointsIn, type Missing, type PlacedRegion } from "@patina/placement";

/** Where to connect, with the machines of all regions. Undefined as in a placement. */
interface Endpoints {
  readonly endpoints?: readonly Endpoint[];
}

/** One event for a watcher. */
export type WatchEvent =
  /** All regions: sent first, after any gap, and when the app becomes unknown or absent. An unknown app has `missing` and no `endpoints`. */
  | {
      readonly snapshot: {
        readonly app: string;
        readonly regions: readonly PlacedRegion[];
        readonly missing?: readonly Missing[];
      } & Endpoints;
      readonly token: string;
    }
  /** The new state of this region. */
  | ({ readonly region: PlacedRegion; readonly token: string } & Endpoints)
  /** The region no longer has the app. */
  | ({ readonly gone: string; readonly token: string } & Endpoints)
  /** The watcher was too slow and missed this many changes; a snapshot follows. */
  | { readonly lagged: number }
  /** The token is unknown here; a snapshot follows. */
  | { readonly reset: string };

export interface WatchConfig {
  /** Changes kept for returning watchers. */
  readonly historyMax: number;
  /** Changes queued for one slow watcher. */
  readonly queueMax: number;
}

export const defaultWatchConfig: WatchConfig = { historyMax: 128, queueMax: 256 };

export class AppWatch {
  readonly app: string;
  readonly #epoch: string;
  readonly #historyMax: number;
  readonly #endpointRules: EndpointRules;
  #regions: ReadonlyMap<string, PlacedRegion> = new Map();
  #unknown: readonly Missing[] | undefined;
  readonly #history: WatchEvent[] = [];
  #changes = 0;

  /** `epoch` distinguishes this history from all others. */
  constructor(app: string, epoch: string, { historyMax }: WatchConfig, endpointRules: EndpointRules) {
    assert(historyMax >= 1, "some history is kept");
    this.app = app;
    this.#epoch = epoch;
    this.#historyMax = historyMax;
    this.#endpointRules = endpointRules;
  }

  /**
   * Takes the app's new state, and returns an event for each region that differs. All of them have the new endpoints, so that a machine
   * that changes its region is never missing. `unknown` names the regions that may have an app that no region has told.
   */
  update(regions: readonly PlacedRegion[], unknown?: readonly Missing[]): WatchEvent[] {
    const [before, wasUnknown] = [this.#regions, this.#unknown !== undefined];
    this.#regions = new Map(regions.map((placed) => [placed.region, placed]));
    this.#unknown = unknown;
    const changed = regions.filter((placed) => !isSame(before.get(placed.region), placed));
    const gone = [...before.keys()].filter((region) => !this.#regions.has(region));
    // `gone` would say that the app has left its region, and no other event says that it has become absent.
    if (wasUnknown !== (unknown !== undefined) && changed.length === 0) return [this.#note(() => this.snapshot())];
    const endpoints = changed.length + gone.length === 0 ? {} : this.#endpoints();
    return [...changed.map((region) => ({ region })), ...gone.map((region) => ({ gone: region }))].map((what) =>
      this.#note(() => ({ ...what, token: this.#token(), ...endpoints })),
    );
  }

  #note(eventOf: () => WatchEvent): WatchEvent {
    this.#changes++;
    const event = eventOf();
    this.#history.push(event);
    if (this.#history.length > this.#historyMax) this.#history.shift();
    return event;
  }

  snapshot(): WatchEvent {
    const unknown = this.#unknown === undefined ? {} : { missing: this.#unknown };
    return {
      snapshot: { app: this.app, regions: this.#sorted(), ...this.#endpoints(), ...unknown },
      token: this.#token(),
    };
  }

  #sorted(): PlacedRegion[] {
    const rank = ({ contact }: PlacedRegion): number => Number(contact === "lost");
    return [...this.#regions.values()].sort((a, b) => rank(a) - rank(b) || (a.region < b.region ? -1 : 1));
  }

  /** A watch has no order of distance, so its callers use the whole list, and must not get a lost region beside a live one. */
  #endpoints(): Endpoints {
    const endpoints =
      this.#unknown === undefined ? endpointsIn(this.#sorted(), this.#endpointRules, endpointsToUse) : undefined;
    return endpoints === undefined ? {} : { endpoints };
  }

  /** The events since `token`, or a snapshot. */
  since(token: string | undefined): readonly WatchEvent[] {
    if (token === undefined) return [this.snapshot()];
    const [epoch, number] = token.split("-");
    const seen = Number(number);
    const missed = this.#changes - seen;
    if (epoch !== this.#epoch || !Number.isSafeInteger(seen) || missed < 0) {
      return [{ reset: "the token is of another agent, or of a watch that has ended" }, this.snapshot()];
    }
    if (missed > this.#history.length) return [{ lagged: missed }, this.snapshot()];
    return missed === 0 ? [] : this.#history.slice(-missed);
  }

  #token(): string {
    return `${this.#epoch}-${this.#changes}`;
  }
}

/** Ignores ages, which always grow, and the reason why a region is unreachable, which differs between its agents. */
function isSame(a: PlacedRegion | undefined, b: PlacedRegion | undefined): boolean {
  if (a === undefined || b === undefined) return a === b;
  return JSON.stringify({ ...a, ageMs: 0, note: "" }) === JSON.stringify({ ...b, ageMs: 0, note: "" });
}

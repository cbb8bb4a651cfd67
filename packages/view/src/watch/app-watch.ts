/**
 * The state of one watched app in each region, with its latest changes, so that a returning watcher can resume. A token names a
 * position in this history. A token of another agent, or one that is too old, starts over with a notice. Watchers have
 * no queues: each reads on from its own token, so a slow one costs no more than what it is being sent.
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

/** An event as JSON. It is written once for all watchers, and keeps no rows in memory. */
export interface WatchLine {
  readonly text: string;
}

export interface WatchConfig {
  /** Changes kept for slow and returning watchers, and their characters. Those of the latest update are always kept. */
  readonly historyMax: number;
  readonly historyCharsMax: number;
}

export const defaultWatchConfig: WatchConfig = { historyMax: 128, historyCharsMax: 1 << 20 };

export class AppWatch {
  readonly app: string;
  readonly #epoch: string;
  readonly #config: WatchConfig;
  readonly #endpointRules: EndpointRules;
  #regions: ReadonlyMap<string, PlacedRegion> = new Map();
  #unknown: readonly Missing[] | undefined;
  readonly #history: WatchLine[] = [];
  #historyChars = 0;
  /** The changes of the latest update. */
  #latest = 0;
  #changes = 0;
  #snapshot: WatchLine | undefined;

  /** `epoch` distinguishes this history from all others. */
  constructor(app: string, epoch: string, config: WatchConfig, endpointRules: EndpointRules) {
    assert(config.historyMax >= 1, "some history is kept");
    this.app = app;
    this.#epoch = epoch;
    this.#config = config;
    this.#endpointRules = endpointRules;
  }

  /** The position after the latest change. */
  get token(): string {
    return `${this.#epoch}-${this.#changes}`;
  }

  /**
   * Takes the app's new state, and notes an event for each region that differs. All of them have the new endpoints, so that a machine
   * that changes its region is never missing. `unknown` names the regions that may have an app that no region has told.
   */
  update(regions: readonly PlacedRegion[], unknown?: readonly Missing[]): void {
    const [before, wasUnknown] = [this.#regions, this.#unknown !== undefined];
    const isAsBefore = regions.length === before.size && regions.every((it) => before.get(it.region) === it);
    if (isAsBefore && unknown === this.#unknown) return;
    this.#regions = new Map(regions.map((placed) => [placed.region, placed]));
    this.#unknown = unknown;
    this.#snapshot = undefined;
    const changed = regions.filter((placed) => !isSame(before.get(placed.region), placed));
    const gone = [...before.keys()].filter((region) => !this.#regions.has(region));
    // `gone` would say that the app has left its region, and no other event says that it has become absent.
    if (wasUnknown !== (unknown !== undefined) && changed.length === 0) return this.#note([() => this.snapshot()]);
    const all = [...changed.map((region) => ({ region })), ...gone.map((region) => ({ gone: region }))];
    if (all.length === 0) return;
    const endpoints = this.#endpoints();
    // Each event repeats the endpoints, so those of many regions would be many states.
    const repeatedChars = all.length === 1 ? 0 : (all.length - 1) * JSON.stringify(endpoints).length;
    if (repeatedChars > this.#config.historyCharsMax) return this.#note([() => this.snapshot()]);
    this.#note(all.map((what) => () => lineOf({ ...what, token: this.token, ...endpoints })));
  }

  /** Forgets the oldest changes beyond this size. */
  trim(charsMax: number): void {
    const isTooLong = (): boolean => this.#history.length > this.#config.historyMax || this.#historyChars > charsMax;
    while (this.#history.length > this.#latest && isTooLong())
      this.#historyChars -= this.#history.shift()?.text.length ?? 0;
  }

  #note(changes: readonly (() => WatchLine)[]): void {
    for (const lineOfChange of changes) {
      this.#changes++;
      const line = lineOfChange();
      this.#history.push(line);
      this.#historyChars += line.text.length;
    }
    this.#latest = changes.length;
    this.trim(this.#config.historyCharsMax);
  }

  snapshot(): WatchLine {
    const unknown = this.#unknown === undefined ? {} : { missing: this.#unknown };
    return (this.#snapshot ??= lineOf({
      snapshot: { app: this.app, regions: this.#sorted(), ...this.#endpoints(), ...unknown },
      token: this.token,
    }));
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
  since(token: string | undefined): readonly WatchLine[] {
    if (token === undefined) return [this.snapshot()];
    const [epoch, number] = token.split("-");
    const seen = Number(number);
    const missed = this.#changes - seen;
    if (epoch !== this.#epoch || !Number.isSafeInteger(seen) || missed < 0) {
      return [lineOf({ reset: "the token is of another agent, or of a watch that has ended" }), this.snapshot()];
    }
    if (missed > this.#history.length) return [lineOf({ lagged: missed }), this.snapshot()];
    return missed === 0 ? [] : this.#history.slice(-missed);
  }
}

function lineOf(event: WatchEvent): WatchLine {
  return { text: JSON.stringify(event) };
}

/** Ignores ages, which always grow, and the reason why a region is unreachable, which differs between its agents. */
function isSame(a: PlacedRegion | undefined, b: PlacedRegion): boolean {
  return a !== undefined && isEqual({ ...a, ageMs: 0, note: "" }, { ...b, ageMs: 0, note: "" });
}

/** Whether two values give the same JSON. Unchanged rows and lists keep their identity, and are not read. */
function isEqual(a: unknown, b: unknown): boolean {
  if (Object.is(a, b)) return true;
  if (typeof a !== "object" || typeof b !== "object" || a === null || b === null) return false;
  if (Array.isArray(a) || Array.isArray(b))
    return Array.isArray(a) && Array.isArray(b) && a.length === b.length && a.every((it, at) => isEqual(it, b[at]));
  const [left, right] = [a as Record<string, unknown>, b as Record<string, unknown>];
  const isSameAt = (name: string): boolean => isEqual(left[name], right[name]);
  return Object.keys(a).every(isSameAt) && Object.keys(b).every((name) => Object.hasOwn(a, name) || isSameAt(name));
}

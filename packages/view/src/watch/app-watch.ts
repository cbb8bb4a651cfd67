/**
 * Turns the changes of one app into events for the clients that stream them (watchers). `update` takes the app's new
 * state, and records events for what has changed. A watcher calls `since` to get the events that it has not seen.
 *
 * Every event carries the app's whole endpoint list. If a machine moves from iad to fra, the watcher therefore never
 * lacks the machine between iad's event and fra's event.
 */
import { assert } from "@patina/base";
import { CALLER_UNKNOWN } from "@patina/endpoints";
import {
  callerList,
  type CallerList,
  type KnownApp,
  type Missing,
  type PlacedRegion,
  type EndpointSelection,
  type Viewpoint,
} from "@patina/placement";
import { EventHistory, type GapNotice, type WatchLine } from "./event-history.ts";
import { isSameJson } from "./json-equality.ts";
import { planEvents, type WatchedState } from "./plan-events.ts";

export type { WatchLine };

/** The app's endpoints in all regions. */
type EndpointList = Partial<Pick<CallerList, "endpoints" | "complete">>;

/** One event for a watcher. */
export type WatchEvent =
  /**
   * The state of all regions. It is sent first, after any gap, and for a change that no other event can express. An
   * unknown app has `missing` and no `endpoints`.
   */
  | {
      readonly snapshot: {
        readonly app: string;
        readonly regions: readonly PlacedRegion[];
        readonly missing?: readonly Missing[];
      } & EndpointList;
      readonly token: string;
    }
  /** The new state of this region. */
  | ({ readonly region: PlacedRegion; readonly token: string } & EndpointList)
  /** The region no longer has the app. */
  | ({ readonly gone: string; readonly token: string } & EndpointList)
  | GapNotice;

/** Limits the history that is kept for slow and returning watchers. The latest update's events are always kept. */
export interface WatchConfig {
  /** The most events in the history. */
  readonly historyMax: number;
  /** The most characters in the history. */
  readonly historyCharsMax: number;
}

export const defaultWatchConfig: WatchConfig = { historyMax: 128, historyCharsMax: 1 << 20 };

export class AppWatch {
  readonly app: string;
  readonly #history: EventHistory;
  readonly #config: WatchConfig;
  /** Selects the endpoints that the watchers want. */
  readonly #endpointQuery: EndpointSelection;
  /** The app's regions, with the nearest first. */
  #regions: ReadonlyMap<string, PlacedRegion> = new Map();
  /** Set only while it is unknown whether the app exists, or which region a local app's watchers are in. */
  #missingWhileUnknown: readonly Missing[] | undefined;
  #isCallerUnknown = false;
  /** The last result of `listInputsOf`, which `update` uses to detect a change. */
  #listInputs: unknown;
  /** Whether the endpoint list lacks nothing. Undefined before the first update. */
  #isComplete: boolean | undefined;
  /** The endpoint list as JSON without the outer braces, so that `#withList` can splice it into each event. */
  #listJson = '"endpoints":[],"complete":true';
  #cachedSnapshot: WatchLine | undefined;

  /** `epoch` is a unique id that goes into every token, so that tokens from other watches can be recognised. */
  constructor(app: string, epoch: string, config: WatchConfig, question: EndpointSelection = {}) {
    assert(config.historyMax >= 1, "some history is kept");
    this.app = app;
    this.#history = new EventHistory(epoch, config.historyMax);
    this.#config = config;
    // An endpoint list normally ends with the endpoints of lost (unreachable) regions. Clients of earlier releases
    // would send traffic to those endpoints too, so lost regions are left out while the app has a live region.
    this.#endpointQuery = { ...question, omitsLost: true };
  }

  /** The token that marks the latest event's position in the history. */
  get token(): string {
    return this.#history.token;
  }

  /** Stores the app's new state, and records its events. `at` is the watchers' location, which orders the regions. */
  update(state: KnownApp, at: Viewpoint): void {
    // 1. Stop early if nothing has changed that could affect the endpoint list.
    const before = this.#watchedState();
    const changed = state.placement.regions.filter((placed) => !isSameRegion(this.#regions.get(placed.region), placed));
    const listInputs = listInputsOf(state, at);
    const isUnchanged = changed.length === 0 && isSameJson(listInputs, this.#listInputs);
    if (isUnchanged) {
      this.#storeRegions(state, before.regionNames); // Later snapshots must still show the regions' new ages.
      return;
    }

    // 2. Build the watchers' new endpoint list, and store the new state.
    const list = callerList(state, this.#endpointQuery, at);
    this.#isCallerUnknown = list.missing.includes(CALLER_UNKNOWN);
    this.#storeRegions(state, namesOf(list.regions));
    this.#listInputs = listInputs;
    this.#isComplete = list.complete;
    this.#listJson = JSON.stringify({ endpoints: list.endpoints, complete: list.complete }).slice(1, -1);

    // 3. Record the difference, normally as one event per changed region. The callback serialises each event.
    const events = planEvents(before, this.#watchedState(), changed, this.#config.historyCharsMax);
    if (events.length === 0) return;
    this.#history.append(events, (event) =>
      event === "snapshot" ? this.snapshot() : this.#withList({ ...event, token: this.token }),
    );
    this.trim(this.#config.historyCharsMax);
  }

  #watchedState(): WatchedState {
    return {
      regionNames: [...this.#regions.keys()],
      isUnknown: this.#missingWhileUnknown !== undefined,
      isComplete: this.#isComplete,
      listJson: this.#listJson,
    };
  }

  #storeRegions({ placement }: KnownApp, order: readonly string[]): void {
    this.#regions = inOrder(placement.regions, order);
    const missing = placement.result === "unknown" ? placement.missing : undefined;
    this.#missingWhileUnknown = this.#isCallerUnknown ? [CALLER_UNKNOWN] : missing;
    this.#cachedSnapshot = undefined;
  }

  /**
   * Returns the events after `token`. A new watcher has no token, and gets a snapshot. If the token is too old or comes
   * from another agent, the watcher gets a notice of the gap, and then a snapshot.
   */
  since(token: string | undefined): readonly WatchLine[] {
    if (token === undefined) return [this.snapshot()];
    const eventsOrNotice = this.#history.since(token);
    if (Array.isArray(eventsOrNotice)) return eventsOrNotice;
    return [lineOf(eventsOrNotice), this.snapshot()];
  }

  /** Drops the oldest events to shrink the history to `charsMax` characters. */
  trim(charsMax: number): void {
    this.#history.trim(charsMax);
  }

  snapshot(): WatchLine {
    if (this.#cachedSnapshot !== undefined) return this.#cachedSnapshot;
    const regions = [...this.#regions.values()];
    const { text } = this.#withList({ app: this.app, regions, missing: this.#missingWhileUnknown });
    this.#cachedSnapshot = { text: `{"snapshot":${text},"token":${JSON.stringify(this.token)}}` };
    return this.#cachedSnapshot;
  }

  /** Turns `{ gone: "iad" }` into `{"gone":"iad","endpoints":…}`. Joining text avoids serialising the list again. */
  #withList(fields: object): WatchLine {
    return { text: `${JSON.stringify(fields).slice(0, -1)},${this.#listJson}}` };
  }
}

/**
 * Compares two states of a region, apart from two fields: `ageMs`, which always grows, and `note` (why the region is
 * unreachable), which differs between the region's agents.
 */
function isSameRegion(a: PlacedRegion | undefined, b: PlacedRegion): boolean {
  return a !== undefined && isSameJson({ ...a, ageMs: 0, note: "" }, { ...b, ageMs: 0, note: "" });
}

/**
 * Collects what can change the endpoint list even if each region's state stays the same: which regions there are,
 * whether the lookup may have missed any, where they are located, and whether the app is local.
 */
function listInputsOf({ placement, hasPartialMap, expectsNoOtherRegion }: KnownApp, at: Viewpoint): unknown {
  const { regions, missing, result, complete, local } = placement;
  const locations = at.places && [...at.places];
  return [namesOf(regions), namesOf(missing), result, complete, local, hasPartialMap, expectsNoOtherRegion, locations];
}

/** Sorts the regions by `order`, which names those that the watchers have selected. The other regions come last. */
function inOrder(regions: readonly PlacedRegion[], order: readonly string[]): Map<string, PlacedRegion> {
  const rank = ({ region }: PlacedRegion): number => (order.includes(region) ? order.indexOf(region) : order.length);
  return new Map(regions.toSorted((a, b) => rank(a) - rank(b)).map((it) => [it.region, it]));
}

function namesOf(regions: readonly { readonly region: string }[]): string[] {
  return regions.map(({ region }) => region);
}

function lineOf(event: WatchEvent): WatchLine {
  return { text: JSON.stringify(event) };
}

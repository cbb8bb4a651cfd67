/**
 * Turns the changes of one watched app into events for clients that stream them. `update` takes each new state:
 *
 * 1. It finds the regions that differ from the previous state, and rebuilds the endpoint list if anything has changed.
 * 2. It records one event for each such region. If `shop` moves from iad to fra, these are `{ region: <fra's state> }`
 *    and `{ gone: "iad" }`. Every event carries the whole new list, so that a moving machine is never missing.
 * 3. If these events cannot express the change, it records a snapshot of all regions, as well or instead.
 *
 * Watchers call `since` with the token of their last event. If that token is from another agent or too old, the watcher
 * gets a notice and a new snapshot.
 */
import { assert } from "@patina/base";
import {
  callerList,
  type CallerList,
  type KnownApp,
  type Missing,
  type PlacedRegion,
  type Question,
  type Viewpoint,
} from "@patina/placement";
import { EventHistory, type GapNotice, type WatchLine } from "./event-history.js";
import { isSameJson } from "./json-equality.js";

export type { WatchLine };

/** The caller's list, with the machines of all regions. */
type Listed = Partial<Pick<CallerList, "endpoints" | "complete">>;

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
      } & Listed;
      readonly token: string;
    }
  /** The new state of this region. */
  | ({ readonly region: PlacedRegion; readonly token: string } & Listed)
  /** The region no longer has the app. */
  | ({ readonly gone: string; readonly token: string } & Listed)
  | GapNotice;

/** An event that has yet to get its token and the endpoint list. */
type PlannedEvent = { readonly region: PlacedRegion } | { readonly gone: string } | "snapshot";

/** What the watchers knew before an update. */
interface PreviousState {
  readonly regionNames: readonly string[];
  readonly isUnknown: boolean;
  /** Undefined before the first update. */
  readonly isComplete: boolean | undefined;
  readonly listJson: string;
}

export interface WatchConfig {
  /**
   * The most events, and the most characters, kept for slow and returning watchers. The latest update's events are
   * always kept.
   */
  readonly historyMax: number;
  readonly historyCharsMax: number;
}

export const defaultWatchConfig: WatchConfig = { historyMax: 128, historyCharsMax: 1 << 20 };

export class AppWatch {
  readonly app: string;
  readonly #history: EventHistory;
  readonly #config: WatchConfig;
  /** Selects the endpoints that the watchers want. */
  readonly #endpointQuery: Question;
  /** The app's regions, with the nearest first. */
  #regions: ReadonlyMap<string, PlacedRegion> = new Map();
  /** Set only while the lookup cannot tell whether the app exists (`unknown`). Lists the regions that it lacks. */
  #missingWhileUnknown: readonly Missing[] | undefined;
  /** Everything other than the regions' states on which the list depends, kept to detect changes. */
  #listInputs: unknown;
  #isComplete: boolean | undefined;
  /** `Listed` as JSON, without its braces. */
  #listJson = '"endpoints":[],"complete":true';
  #cachedSnapshot: WatchLine | undefined;

  /** `epoch` distinguishes this history from all others. */
  constructor(app: string, epoch: string, config: WatchConfig, question: Question = {}) {
    assert(config.historyMax >= 1, "some history is kept");
    this.app = app;
    this.#history = new EventHistory(epoch, config.historyMax);
    this.#config = config;
    // A list normally ends with the endpoints of lost (unreachable) regions. Clients of earlier releases send traffic
    // to every endpoint, so those regions are left out while there is a live one.
    this.#endpointQuery = { ...question, omitsLost: true };
  }

  /** The position after the latest change. */
  get token(): string {
    return this.#history.token;
  }

  /** `at` says where the watchers are, which decides the order of the regions. */
  update(state: KnownApp, at: Viewpoint): void {
    const { regions, missing, result } = state.placement;
    const before: PreviousState = {
      regionNames: [...this.#regions.keys()],
      isUnknown: this.#missingWhileUnknown !== undefined,
      isComplete: this.#isComplete,
      listJson: this.#listJson,
    };
    const changed = regions.filter((placed) => !isSameRegion(this.#regions.get(placed.region), placed));
    const listInputs = otherListInputs(state, at);
    const isUnchanged = changed.length === 0 && isSameJson(listInputs, this.#listInputs);
    // Without a change, no list is built and no event is recorded. The regions are still stored, for their new ages.
    const list = isUnchanged ? undefined : callerList(state, this.#endpointQuery, at);
    this.#regions = inOrder(regions, list === undefined ? before.regionNames : namesOf(list.regions));
    this.#missingWhileUnknown = result === "unknown" ? missing : undefined;
    this.#cachedSnapshot = undefined;
    if (list === undefined) return;

    this.#listInputs = listInputs;
    this.#isComplete = list.complete;
    this.#listJson = JSON.stringify({ endpoints: list.endpoints, complete: list.complete }).slice(1, -1);
    const events = this.#planEvents(before, changed);
    if (events.length === 0) return;
    this.#history.append(events, (event) =>
      event === "snapshot" ? this.snapshot() : this.#withList({ ...event, token: this.token }),
    );
    this.trim(this.#config.historyCharsMax);
  }

  #planEvents(before: PreviousState, changed: readonly PlacedRegion[]): PlannedEvent[] {
    // Only a snapshot can say that the result has changed to or from `unknown`. `gone` would claim that the app has
    // left its region, and no event says that it has become absent.
    const isUnknown = this.#missingWhileUnknown !== undefined;
    if (isUnknown !== before.isUnknown && changed.length === 0) return ["snapshot"];

    const gone = before.regionNames.filter((region) => !this.#regions.has(region));
    const events = [...changed.map((region) => ({ region })), ...gone.map((region) => ({ gone: region }))];
    // Each event repeats the list, so send one snapshot if the events of many regions would be too large.
    const repeatedChars = (events.length - 1) * this.#listJson.length;
    if (repeatedChars > this.#config.historyCharsMax) return ["snapshot"];
    if (events.length === 0 && before.listJson !== this.#listJson) return ["snapshot"];

    return this.#needsFinalSnapshot(before, changed, gone) ? [...events, "snapshot"] : events;
  }

  /**
   * Clients append a new region to those that they have, so only a snapshot can put it before a farther one. Older
   * clients also read `complete`, which says that the list lacks nothing, only from a snapshot.
   */
  #needsFinalSnapshot(before: PreviousState, changed: readonly PlacedRegion[], gone: readonly string[]): boolean {
    const withAppended = new Set([...before.regionNames, ...namesOf(changed)]);
    const orderAtClients = [...withAppended].filter((region) => !gone.includes(region));
    const isReordered = !isSameJson(orderAtClients, [...this.#regions.keys()]);
    const hasCompletenessChanged = before.isComplete !== undefined && before.isComplete !== this.#isComplete;
    return isReordered || hasCompletenessChanged;
  }

  /** The events since `token`, or a snapshot. */
  since(token: string | undefined): readonly WatchLine[] {
    if (token === undefined) return [this.snapshot()];
    const eventsOrNotice = this.#history.since(token);
    if (Array.isArray(eventsOrNotice)) return eventsOrNotice;
    return [lineOf(eventsOrNotice), this.snapshot()];
  }

  /** Forgets the oldest changes beyond this size. */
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

  /** Appends the endpoint list, which is the longest part of an event and is serialised only once. */
  #withList(fields: object): WatchLine {
    return { text: `${JSON.stringify(fields).slice(0, -1)},${this.#listJson}}` };
  }
}

/** Ignores ages, which always grow, and the reason why a region is unreachable, which differs between its agents. */
function isSameRegion(a: PlacedRegion | undefined, b: PlacedRegion): boolean {
  return a !== undefined && isSameJson({ ...a, ageMs: 0, note: "" }, { ...b, ageMs: 0, note: "" });
}

function otherListInputs({ placement, hasPartialMap, expectsNoOtherRegion }: KnownApp, at: Viewpoint): unknown {
  const { regions, missing, result, complete } = placement;
  const locations = at.places && [...at.places];
  return [namesOf(regions), namesOf(missing), result, complete, hasPartialMap, expectsNoOtherRegion, locations];
}

/** Regions that are not in `order`, because the watchers have not selected them, come last. */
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

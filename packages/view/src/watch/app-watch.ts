/**
 * Turns the changes of one watched app into events for clients that stream them. It keeps the app's state in each
 * region, the endpoint list for one selection, and a short history of events, so that a watcher can resume after
 * reconnecting. A token identifies a position in that history. If a token is from another agent or too old, the watcher
 * gets a notice and a new snapshot. Watchers have no queues: each reads on from its own token, so a slow watcher costs
 * no more than what is being sent to it.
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
  /** The watcher was too slow and missed this many changes; a snapshot follows. */
  | { readonly lagged: number }
  /** The token is unknown here; a snapshot follows. */
  | { readonly reset: string };

/** An event as JSON. It is written once for all watchers, and keeps no rows in memory. */
export interface WatchLine {
  readonly text: string;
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
  readonly #epoch: string;
  readonly #config: WatchConfig;
  readonly #question: Question;
  /** The app's regions, with the nearest first. */
  #regions: ReadonlyMap<string, PlacedRegion> = new Map();
  /** The missing regions, while the lookup's result is `unknown`. */
  #unknown: readonly Missing[] | undefined;
  /** Everything other than the regions' states on which the list depends, kept to detect changes. */
  #listInputs: unknown;
  #isComplete: boolean | undefined;
  /** `Listed` as JSON, without its braces. */
  #listed = '"endpoints":[],"complete":true';
  readonly #history: WatchLine[] = [];
  #historyChars = 0;
  /** The number of events that the latest update produced. */
  #latestEventCount = 0;
  /** The number of events recorded so far, which is the position in a token. */
  #changes = 0;
  #snapshot: WatchLine | undefined;

  /** `epoch` distinguishes this history from all others. */
  constructor(app: string, epoch: string, config: WatchConfig, question: Question = {}) {
    assert(config.historyMax >= 1, "some history is kept");
    this.app = app;
    this.#epoch = epoch;
    this.#config = config;
    // Released clients use every endpoint in the list, so they must not get a lost region beside a live one.
    this.#question = { ...question, omitsLost: true };
  }

  /** The position after the latest change. */
  get token(): string {
    return `${this.#epoch}-${this.#changes}`;
  }

  /**
   * Accepts the app's new state, and records an event for each region that differs. Every event carries the whole new
   * list, so that a machine that moves between regions is never missing.
   */
  update(known: KnownApp, at: Viewpoint): void {
    const { regions, missing, result, complete } = known.placement;
    const before = { regions: this.#regions, isUnknown: this.#unknown !== undefined, listed: this.#listed };
    const changed = regions.filter((placed) => !isSame(before.regions.get(placed.region), placed));
    const mapState = [known.hasPartialMap, known.expectsNoOtherRegion];
    const listInputs = [[regions, missing].map(namesOf), result, complete, mapState, at.places && [...at.places]];
    const isUnchanged = changed.length === 0 && isEqual(listInputs, this.#listInputs);
    // Without a change, no list is built and no event is recorded. The regions are still stored, for their new ages.
    const list = isUnchanged ? undefined : callerList(known, this.#question, at);
    const order = list === undefined ? [...before.regions.keys()] : namesOf(list.regions);
    // Regions that the question does not select come last.
    const placeOf = ({ region }: PlacedRegion): number =>
      order.includes(region) ? order.indexOf(region) : order.length;
    this.#regions = new Map(regions.toSorted((a, b) => placeOf(a) - placeOf(b)).map((it) => [it.region, it]));
    this.#unknown = result === "unknown" ? missing : undefined;
    this.#snapshot = undefined;
    if (list === undefined) return;
    const wasComplete = this.#isComplete ?? list.complete;
    this.#listInputs = listInputs;
    this.#isComplete = list.complete;
    this.#listed = JSON.stringify({ endpoints: list.endpoints, complete: list.complete }).slice(1, -1);
    const gone = [...before.regions.keys()].filter((region) => !this.#regions.has(region));
    const events = [...changed.map((region) => ({ region })), ...gone.map((region) => ({ gone: region }))];
    const snapshot = (): WatchLine => this.snapshot();
    // The result has changed to or from `unknown`. Only a snapshot can say so: `gone` would claim that the app has left
    // its region, and no event says that it has become absent.
    if (before.isUnknown !== (this.#unknown !== undefined) && changed.length === 0) return this.#record([snapshot]);
    // Each event repeats the list, so send one snapshot if the events of many regions would be too large.
    if ((events.length - 1) * this.#listed.length > this.#config.historyCharsMax) return this.#record([snapshot]);
    // Clients append a new region to those that they have, and released clients read `complete` only from a snapshot. A
    // different order or completeness therefore needs a snapshot.
    const orderAtClients = [...new Set([...before.regions.keys(), ...namesOf(changed)])].filter(
      (it) => !gone.includes(it),
    );
    const needsSnapshot =
      !isEqual(orderAtClients, [...this.#regions.keys()]) ||
      wasComplete !== list.complete ||
      (events.length === 0 && before.listed !== this.#listed);
    const lines = events.map((what) => () => this.#withList({ ...what, token: this.token }));
    if (needsSnapshot || lines.length > 0) this.#record(needsSnapshot ? [...lines, snapshot] : lines);
  }

  /** Forgets the oldest changes beyond this size. */
  trim(charsMax: number): void {
    const isTooLong = (): boolean => this.#history.length > this.#config.historyMax || this.#historyChars > charsMax;
    while (this.#history.length > this.#latestEventCount && isTooLong())
      this.#historyChars -= this.#history.shift()?.text.length ?? 0;
  }

  /**
   * Appends events to the history. Each line is built only after the position has advanced, so that it has its own
   * token.
   */
  #record(changes: readonly (() => WatchLine)[]): void {
    for (const lineOfChange of changes) {
      this.#changes++;
      this.#snapshot = undefined;
      const line = lineOfChange();
      this.#history.push(line);
      this.#historyChars += line.text.length;
    }
    this.#latestEventCount = changes.length;
    this.trim(this.#config.historyCharsMax);
  }

  snapshot(): WatchLine {
    if (this.#snapshot !== undefined) return this.#snapshot;
    const { text } = this.#withList({ app: this.app, regions: [...this.#regions.values()], missing: this.#unknown });
    return (this.#snapshot = { text: `{"snapshot":${text},"token":${JSON.stringify(this.token)}}` });
  }

  /** Appends the endpoint list, which is the longest part of an event and is serialised only once. */
  #withList(fields: object): WatchLine {
    return { text: `${JSON.stringify(fields).slice(0, -1)},${this.#listed}}` };
  }

  /** The events since `token`, or a snapshot. */
  since(token: string | undefined): readonly WatchLine[] {
    if (token === undefined) return [this.snapshot()];
    const [epoch, number] = token.split("-");
    const position = Number(number);
    const missed = this.#changes - position;
    if (epoch !== this.#epoch || !Number.isSafeInteger(position) || missed < 0) {
      return [lineOf({ reset: "the token is from another agent, or from a watch that has ended" }), this.snapshot()];
    }
    if (missed > this.#history.length) return [lineOf({ lagged: missed }), this.snapshot()];
    return missed === 0 ? [] : this.#history.slice(-missed);
  }
}

function namesOf(regions: readonly { readonly region: string }[]): string[] {
  return regions.map(({ region }) => region);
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

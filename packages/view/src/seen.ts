/** An app as the view has it at one moment, and what a view needs of its source to make that. */
import type { Endpoint, EndpointRules } from "@patina/endpoints";
import { callerList, type Location, type Placement, type Spellings, type TooOld } from "@patina/placement";
import type { Columns } from "./wire/parts.js";
import { patchOf } from "./wire/patch.js";

/**
 * What a caller reads, from the cheapest up. `own`: the endpoints in a worker's own region, which need no router. `endpoints`: those of
 * all regions, for which short records are enough. `rows`: every column.
 */
export type Need = "own" | "endpoints" | "rows";

export interface Composed {
  /** The nearest region first. Its ages are those of that moment; a region that sends its changes has the age 0. */
  readonly placement: Omit<Placement, "endpoints">;
  /** A region or a router has not told its first word yet, and may still do so. */
  readonly isPending: boolean;
  /** This agent's map is not whole. */
  readonly hasPartialMap: boolean;
  /** See `Known.hasLastWord`. */
  readonly hasLastWord?: boolean | undefined;
  /** Only for a name in lower case. */
  readonly names: Spellings | undefined;
  /** When it changes by time alone. */
  readonly expiresAtMs: number;
  /** How old its oldest part may be by now, of all regions or of these. The late workers of the regions in `withoutLate` do not count. */
  readonly ageMs: (nowMs: number, regions?: readonly string[], withoutLate?: readonly string[]) => number;
}

/** A router's regions, or a worker's own region and its routers. */
export interface ViewSource {
  /** Follows the app for its callers' highest need, or stops that. It comes before `compose`. */
  want(app: string, need: Need | undefined): void;
  compose(app: string, need: Need): Composed;
  /** Whether some region is known to have the app. It has to be cheap. */
  isKnown(app: string): boolean;
  /** Whether the app's machines could not be fetched again, since their sender is silent. */
  isLastKnown(app: string): boolean;
  /** Of all followed apps. */
  readonly machines: number;
  /** The same object until a region comes or goes. */
  readonly regions: ReadonlyMap<string, Location | undefined>;
  readonly rules: EndpointRules;
  /** Those that the need `endpoints` gets. */
  readonly columns: Columns;
  /** The listener is called with an app that may have changed, or with undefined for all unknown names. */
  onChanged(listener: (app: string | undefined) => void): void;
}

/** The view's record of one app and need. */
export interface Keeper {
  /** Counts as a question. */
  isPresent(seen: Seen, nowMs: number): boolean;
  /** Composes the app again if `seen` is outdated, and may turn out to be the same. */
  tryToRenew(seen: Seen): void;
  readonly seen: Seen | undefined;
  readonly dependents: Set<(isDropped: boolean) => void>;
  askedMs: number;
}

export class Seen implements Composed {
  placement: Composed["placement"];
  /** Callers should wait for `View.settled`. */
  readonly isPending: boolean;
  readonly hasPartialMap: boolean;
  readonly hasLastWord: boolean | undefined;
  readonly names: Spellings | undefined;
  readonly expiresAtMs: number;
  readonly madeMs: number;
  readonly #keeper: Keeper;
  readonly #rules: EndpointRules;
  #ageMs: Composed["ageMs"];
  /** Once the app has changed: the time up to which this state has every change. */
  #currentAtMs: number | undefined;

  constructor(composed: Composed, keeper: Keeper, rules: EndpointRules, madeMs: number) {
    this.#keeper = keeper;
    this.#rules = rules;
    this.placement = composed.placement;
    this.isPending = composed.isPending;
    this.hasPartialMap = composed.hasPartialMap;
    this.hasLastWord = composed.hasLastWord;
    this.names = composed.names;
    this.expiresAtMs = composed.expiresAtMs;
    this.#ageMs = composed.ageMs;
    this.madeMs = madeMs;
  }

  ageMs(nowMs: number, regions?: readonly string[], withoutLate?: readonly string[]): number {
    const ageMs = this.#ageMs(nowMs, regions, withoutLate);
    return this.#currentAtMs === undefined ? ageMs : Math.max(ageMs, Math.ceil(nowMs - this.#currentAtMs));
  }

  /** What is older than `maxAgeMs`, in all regions or in these: a region's late workers if the rest is young enough, or else all of it. */
  tooOld(nowMs: number, maxAgeMs: number, wanted?: readonly string[]): TooOld[] {
    const { regions, missing } = this.placement;
    return regions.flatMap(({ region, source, lateWorkers: workers }): TooOld[] => {
      if (wanted?.includes(region) === false || this.ageMs(nowMs, [region]) <= maxAgeMs) return [];
      // A region that is silent, or whose agent is stale, is old as a whole, whichever workers it has named before.
      const isHeard = source === "region" && !missing.some((it) => it.region === region);
      const isRestYoung = isHeard && workers !== undefined && this.ageMs(nowMs, [region], [region]) <= maxAgeMs;
      return [isRestYoung ? { region, workers } : { region }];
    });
  }

  /** The app has changed, and this state may still be given for a moment. */
  beginAgeing(nowMs: number): void {
    this.#currentAtMs ??= nowMs - this.#ageMs(nowMs, []);
  }

  /** As in a placement. It judges every machine, so it is not made for each change. */
  endpoints(): readonly Endpoint[] | undefined {
    return callerList(this, {}, { rules: this.#rules }).endpoints;
  }

  /** Whether `View.poll` would give it now. The call counts as a question, so the app stays followed. */
  isCurrent(nowMs: number): boolean {
    return this.#keeper.isPresent(this, nowMs);
  }

  /** Whether the app has not changed since. Unlike `isCurrent`, this is no question, and makes no exception for large apps. */
  isLatest(nowMs: number): boolean {
    return this.#keeper.seen === this && nowMs < this.expiresAtMs;
  }

  /** Like `isLatest`, but it takes the time to find out whether a change concerned only other columns. */
  recheck(nowMs: number): boolean {
    this.#keeper.tryToRenew(this);
    return this.isLatest(nowMs);
  }

  /** Keeps the app followed, for a caller that answers from its own copy. */
  noteAsked(nowMs: number): void {
    this.#keeper.askedMs = nowMs;
  }

  /**
   * Listeners that learn when the app changes or the view drops it. Unlike those of `View.watch`, they do not keep it followed. They
   * must not ask at once, since the change may be half applied.
   */
  get dependents(): Keeper["dependents"] {
    return this.#keeper.dependents;
  }

  /** Takes a later state if only other columns differ, so that the texts that were made of this one stay. */
  renew(later: Composed, columns: Columns): boolean {
    const factsOf = ({
      placement: { complete, result },
      isPending,
      hasPartialMap,
      hasLastWord,
      names,
      expiresAtMs,
    }: Composed): string =>
      JSON.stringify([complete, result, isPending, hasPartialMap, hasLastWord, names, String(expiresAtMs)]);
    if (factsOf(this) !== factsOf(later) || patchOf(this.placement, later.placement, columns) !== undefined)
      return false;
    [this.placement, this.#ageMs, this.#currentAtMs] = [later.placement, later.ageMs, undefined];
    return true;
  }
}

/**
 * Caches the apps that another agent pushes to this agent. For example, a router subscribes to `web` at one agent in
 * iad, its "primary". The primary sends `web`'s state (a "part") at once, and again after each change. On the wire,
 * subscribing is called `follow`, and unsubscribing is called `drop`.
 *
 * If the primary fails, the cached parts are still served, but are marked as stale. Every app is then requested from a
 * new primary, whose reply clears that mark.
 */
import type { AgentStatus, AppReply, LinkRequest } from "../wire/messages.ts";

export interface MirrorEntry<Part> {
  /** Undefined until the app's initial state arrives. */
  part: Part | undefined;
  /** Why the primary cannot send the app. `part` then keeps the last state that arrived. */
  failure: string | undefined;
  /** The time up to which the app is current, if its updates have stopped. */
  staleSinceMs: number | undefined;
  /** The time up to which the app is current, if its updates still arrive but are `late`. */
  lateSinceMs: number | undefined;
  /** When the app was requested, or when its last part arrived. */
  atMs: number;
  /** True if the app is subscribed by name (`subscribe`), and not only as one of all apps (`setSubscribedToAll`). */
  isFollowed: boolean;
  /** Since when all columns of the app's rows have been wanted. Undefined while the endpoint columns are enough. */
  rowsSinceMs: number | undefined;
}

/** A part that an earlier process saved. */
export type SavedEntry<Part> = Pick<MirrorEntry<Part>, "part" | "staleSinceMs" | "atMs">;

export interface PreviousPart<Part> {
  readonly part: Part;
  /** The time since the part was last known to be current. */
  readonly ageMs: number;
  /** The time since the part arrived. */
  readonly heldMs: number;
  /** Whether the same primary has sent both this part and the new part. */
  readonly isOfSameAgent: boolean;
}

export interface MirrorOptions<Part> {
  /** The most apps that are requested from a new primary at a time. */
  readonly resumingMax: number;
  /** Sends a request to the primary, and to a former primary that is still connected. */
  readonly sendToBothPrimaries: (request: LinkRequest) => void;
  /**
   * Returns the number of machines in a part. Undefined if the part only says, for example, that there is no such app.
   */
  readonly sizeOf: (part: Part) => number | undefined;
  /** Combines a new part with the previous one. By default, the new part replaces it. */
  readonly merge?: (next: Part, before: PreviousPart<Part>) => Part;
  /** Returns why a part must not be stored, if there is a reason. Its reply then counts as a failure. */
  readonly refusalOf?: (part: Part) => string | undefined;
}

/**
 * If at most this many apps have yet to arrive, these "stragglers" are probably large. The link then reports their ages
 * one by one, instead of reporting its whole cache as old.
 */
const STRAGGLERS_MAX = 16;
const RETRY_MIN_MS = 1000;
const RETRY_MAX_MS = 16_000;

export class Mirror<Part> {
  readonly #options: MirrorOptions<Part>;
  readonly #entries = new Map<string, MirrorEntry<Part>>();
  readonly #listeners = new Set<(app: string) => void>();
  /** Sends a request to the primary. Undefined while the link has none. */
  #sendToPrimary: ((request: LinkRequest) => void) | undefined;
  readonly #retries = new Map<string, { readonly sinceMs: number; readonly pauseMs: number }>();
  /** The apps that have yet to be requested from a new primary. */
  #toRequest: string[] = [];
  /** The apps that have been requested again, but have not arrived. */
  readonly #inFlight = new Set<string>();
  /** When the apps that have yet to arrive were last known to be current. Undefined once all have arrived. */
  #interruptedAtMs: number | undefined;
  /** The apps that the primary's last response listed as `late`. */
  #reportedLateApps: readonly string[] = [];
  /** An app that was last confirmed before `untilMs` came from a replica that lacked the changes since `sinceMs`. */
  #formerStaleness = { sinceMs: Infinity, untilMs: -Infinity };
  /** How far each slow region is behind the rest of the cache. Undefined if the response listed no slow regions. */
  #extraMsByRegion: ReadonlyMap<string, number> | undefined;
  #followsAllApps = false;
  /** The number of machines in all cached parts. */
  machines = 0;
  /** True once the subscription to all apps has delivered every app. */
  isWhole = false;
  /** The primary has sent every change up to this time. */
  currentAtMs = -Infinity;

  constructor(options: MirrorOptions<Part>) {
    this.#options = options;
  }

  get isInUse(): boolean {
    return this.#followsAllApps || this.#entries.size > 0;
  }

  get(app: string): Readonly<MirrorEntry<Part>> | undefined {
    return this.#entries.get(app);
  }

  apps(): Iterable<string> {
    return this.#entries.keys();
  }

  onChanged(listener: (app: string) => void): void {
    this.#listeners.add(listener);
  }

  notify(app: string): void {
    for (const listener of this.#listeners) listener(app);
  }

  // 1. Subscribing.

  /** True only for a subscription by name that has exactly this choice of columns. */
  isSubscribed(app: string, wantsAllColumns: boolean): boolean {
    const entry = this.#entries.get(app);
    if (entry?.isFollowed !== true) return false;
    const hasAllColumns = entry.rowsSinceMs !== undefined;
    return hasAllColumns === wantsAllColumns;
  }

  /**
   * Subscribes to an app, or switches it between all columns and only the endpoint columns. The present part stays
   * until the new format arrives.
   */
  subscribe(app: string, wantsAllColumns: boolean, nowMs: number, saved?: SavedEntry<Part>): void {
    const entry = this.#entries.get(app) ?? this.#add(app, nowMs);
    entry.isFollowed = true;
    entry.rowsSinceMs = wantsAllColumns ? nowMs : undefined;
    // Copy the saved fields. The part goes through `#setPartAndCount`, which keeps `machines` correct.
    if (saved !== undefined) {
      Object.assign(entry, { ...saved, part: undefined });
      this.#setPartAndCount(entry, saved.part);
    }
    this.#sendSubscribe(app);
  }

  /** Ends a subscription by name. The app stays cached if the subscription to all apps covers it. */
  unsubscribe(app: string): void {
    const entry = this.#entries.get(app);
    if (entry?.isFollowed !== true) return;
    entry.isFollowed = false;
    this.#retries.delete(app);
    this.#options.sendToBothPrimaries({ drop: app });
    this.#forgetUnlessWanted(app, entry);
    if (this.#inFlight.delete(app)) this.#requestMore();
  }

  setSubscribedToAll(isAll: boolean): void {
    if (isAll === this.#followsAllApps) return;
    this.#followsAllApps = isAll;
    this.isWhole = false;
    if (isAll) this.#sendToPrimary?.({ all: true });
    else this.#options.sendToBothPrimaries({ all: false });
    for (const [app, entry] of this.#entries) this.#forgetUnlessWanted(app, entry);
  }

  #add(app: string, nowMs: number): MirrorEntry<Part> {
    const entry: MirrorEntry<Part> = {
      part: undefined,
      failure: undefined,
      staleSinceMs: undefined,
      lateSinceMs: undefined,
      atMs: nowMs,
      isFollowed: false,
      rowsSinceMs: undefined,
    };
    this.#entries.set(app, entry);
    return entry;
  }

  #forgetUnlessWanted(app: string, entry: MirrorEntry<Part>): void {
    if (entry.isFollowed) return;
    // The subscription to all apps covers only the apps that exist. A deleted app's size is undefined.
    const belongsInListOfAllApps = this.#followsAllApps && this.#sizeOf(entry.part) !== undefined;
    if (belongsInListOfAllApps) return;
    this.#setPartAndCount(entry, undefined);
    this.#entries.delete(app);
  }

  #sendSubscribe(app: string): void {
    const wantsAllColumns = this.#entries.get(app)?.rowsSinceMs !== undefined;
    this.#sendToPrimary?.(wantsAllColumns ? { follow: app, rows: true } : { follow: app });
  }

  // 2. Storing what the primary sends.

  /** Stores a reply of the primary, which has either the app's state or a failure. */
  storeReply(reply: AppReply<Part>, nowMs: number): void {
    const { app, part, failure } = this.#unlessRefused(reply);
    if (this.#inFlight.delete(app)) this.#requestMore();
    const entry = this.#entries.get(app) ?? (this.#followsAllApps ? this.#add(app, nowMs) : undefined);
    if (entry === undefined) return; // The app was unsubscribed while this reply was on its way.
    if (part === undefined) {
      entry.failure = failure ?? "its agent sent no state";
      this.#markStale(entry);
      if (entry.isFollowed && !this.#retries.has(app))
        this.#retries.set(app, { sinceMs: nowMs, pauseMs: RETRY_MIN_MS });
    } else {
      this.#mergeAndStore(entry, part, nowMs);
      entry.failure = undefined;
      entry.staleSinceMs = undefined;
      this.#retries.delete(app);
    }
    this.#forgetUnlessWanted(app, entry);
    this.notify(app);
  }

  #unlessRefused(reply: AppReply<Part>): AppReply<Part> {
    const failure = reply.part === undefined ? undefined : this.#options.refusalOf?.(reply.part);
    return failure === undefined ? reply : { app: reply.app, failure };
  }

  #mergeAndStore(entry: MirrorEntry<Part>, part: Part, nowMs: number): void {
    let merged: Part | undefined;
    if (entry.part) {
      merged = this.#options.merge?.(part, {
        part: entry.part,
        ageMs: this.ageMs(entry, nowMs),
        heldMs: nowMs - entry.atMs,
        isOfSameAgent: entry.staleSinceMs === undefined, // A failover would have marked the entry as stale.
      });
    }
    this.#setPartAndCount(entry, merged ?? part);
    entry.atMs = nowMs;
  }

  #setPartAndCount(entry: MirrorEntry<Part>, part: Part | undefined): void {
    this.machines += (this.#sizeOf(part) ?? 0) - (this.#sizeOf(entry.part) ?? 0);
    entry.part = part;
  }

  #sizeOf(part: Part | undefined): number | undefined {
    return part === undefined ? undefined : this.#options.sizeOf(part);
  }

  /**
   * Requests failed apps again once their pause is over. A primary that had too many subscriptions, for example, does
   * not send the app by itself once it has room.
   */
  retryFailedApps(nowMs: number): void {
    for (const [app, { sinceMs, pauseMs }] of this.#retries) {
      if (nowMs < sinceMs + pauseMs) continue;
      this.#retries.set(app, { sinceMs: nowMs, pauseMs: Math.min(RETRY_MAX_MS, 2 * pauseMs) });
      this.#sendSubscribe(app);
    }
  }

  // 3. Failing over to a new primary.

  /** Handles the loss of the primary. All parts are kept, but become stale. */
  detach(): void {
    // If some apps have not arrived since the previous switch, they are older, so the earlier time stays.
    this.#interruptedAtMs ??= this.currentAtMs;
    this.#toRequest = [];
    this.#inFlight.clear();
    this.#sendToPrimary = undefined;
    for (const entry of this.#entries.values()) {
      this.#markStale(entry);
      // `finishFullLoad` would take the failure for a reply of the next primary, and keep a deleted app for ever.
      if (!entry.isFollowed) entry.failure = undefined;
    }
  }

  /** Starts requesting all subscribed apps from a new primary. */
  attach(send: (request: LinkRequest) => void): void {
    this.#sendToPrimary = send;
    this.#toRequest = [...this.#entries].flatMap(([app, { isFollowed }]) => (isFollowed ? [app] : []));
    this.#requestMore();
    if (this.#followsAllApps) send({ all: true });
  }

  /**
   * Limits the requests in flight, so that a client that looks up a new app does not wait behind them all. With 2,000
   * apps and a limit of 500, 500 are requested at once, and each arrival releases one more.
   */
  #requestMore(): void {
    while (this.#inFlight.size < this.#options.resumingMax) {
      const app = this.#toRequest.pop();
      if (app === undefined) break;
      const isStillSubscribed = this.#entries.get(app)?.isFollowed === true;
      if (isStillSubscribed) this.#requestAgain(app);
    }
    if (this.#inFlight.size === 0) this.#interruptedAtMs = undefined;
  }

  #requestAgain(app: string): void {
    this.#inFlight.add(app);
    this.#sendSubscribe(app);
  }

  /** Requests these apps ahead of their turn, unless the new primary has already sent them. */
  prioritize(apps: readonly string[]): void {
    for (const app of apps) {
      const entry = this.#entries.get(app);
      if (entry?.isFollowed !== true) continue;
      if (isAwaitingNewPrimary(entry) && !this.#inFlight.has(app)) this.#requestAgain(app);
    }
  }

  get hasAppsLeftToRequest(): boolean {
    return this.#toRequest.length > 0;
  }

  /** Whether every subscribed app has arrived from the new primary. */
  get hasResumed(): boolean {
    return this.#interruptedAtMs === undefined;
  }

  /** Stores an update from the former primary, unless the new primary has sent the app. The entry stays stale. */
  storeFromFormerPrimary(reply: AppReply<Part>, nowMs: number): void {
    const { app, part } = this.#unlessRefused(reply);
    const entry = this.#entries.get(app);
    if (part === undefined || entry?.isFollowed !== true) return;
    const isStale = entry.staleSinceMs !== undefined;
    if (!isStale) return; // The new primary has already sent the app.
    this.#mergeAndStore(entry, part, nowMs);
    this.notify(app);
  }

  /**
   * Handles the primary's message that it has sent all its apps. An app that only the former primary sent no longer
   * exists, so its entry is deleted, unless the app is subscribed by name.
   */
  finishFullLoad(): void {
    if (!this.#followsAllApps) return;
    this.isWhole = true;
    for (const [app, entry] of this.#entries) {
      if (entry.isFollowed || !isAwaitingNewPrimary(entry)) continue;
      this.#setPartAndCount(entry, undefined);
      this.#entries.delete(app);
      this.notify(app);
    }
  }

  // 4. How far out of date the apps may be.

  /**
   * Say that a ping was sent at time 1000. The response can report three kinds of lag:
   *
   *   lag_ms: 20              the cache is current up to 980,
   *   late: [["shop", 300]]   but the app `shop` only up to 1000 - 300 = 700,
   *   slow: [["syd", 50]]     and data from the region syd only up to 980 - 50 = 930.
   */
  recordPingResponse(sentMs: number, { lag_ms: lagMs, late = [], slow }: AgentStatus): void {
    const confirmedAtMs = sentMs - lagMs;
    this.currentAtMs = Math.max(this.currentAtMs, confirmedAtMs);
    // If an earlier ping has confirmed a later time, the cache stays at that time, and the slow regions are that much
    // further behind the cache.
    const cacheAheadMs = this.currentAtMs - confirmedAtMs;
    this.#extraMsByRegion = slow && new Map(slow.map(([region, ms]) => [region, Math.ceil(ms + cacheAheadMs)]));

    if (this.#reportedLateApps.length + late.length === 0) return;
    const lagMsByApp = new Map(late);
    // The previous list is included, so that `lateSinceMs` is cleared for the apps that have caught up.
    for (const app of [...this.#reportedLateApps, ...lagMsByApp.keys()]) {
      const entry = this.#entries.get(app);
      const lagMs = lagMsByApp.get(app);
      if (entry !== undefined) entry.lateSinceMs = lagMs === undefined ? undefined : sentMs - lagMs;
    }
    this.#reportedLateApps = [...lagMsByApp.keys()];
  }

  /** Records that an app's updates have stopped. The app then keeps ageing, whatever later pings report. */
  #markStale(entry: MirrorEntry<Part>): void {
    if (entry.part !== undefined) entry.staleSinceMs = this.currentAtOf(entry);
  }

  /** The time up to which an entry is current. */
  currentAtOf({ staleSinceMs, lateSinceMs }: Readonly<MirrorEntry<Part>>): number {
    return staleSinceMs ?? lateSinceMs ?? this.currentAtMs;
  }

  /**
   * Records that a stale primary has made progress or has been replaced. It had missed the changes since
   * `staleSinceMs`, and those may still be on their way here.
   */
  noteStalenessEnded(staleSinceMs: number): void {
    const sinceMs = this.lateApps().reduce((earliestMs, [, atMs]) => Math.min(earliestMs, atMs), staleSinceMs);
    this.#formerStaleness = { sinceMs, untilMs: this.currentAtMs };
  }

  /** Like `currentAtOf`, but includes a staleness that has ended. Ages use this, whereas expiry does not. */
  completeAtOf(entry: Readonly<MirrorEntry<Part>>): number {
    const currentAtMs = this.currentAtOf(entry);
    const { sinceMs, untilMs } = this.#formerStaleness;
    return currentAtMs < untilMs ? Math.min(currentAtMs, sinceMs) : currentAtMs;
  }

  /** The age to report for an entry. The primary's present staleness is not included. */
  reportedAgeMs(entry: Readonly<MirrorEntry<Part>>, nowMs: number): number {
    return Math.max(1, Math.ceil(nowMs - this.completeAtOf(entry)));
  }

  /** The most by which the entry can lag behind the primary. */
  ageMs(entry: Readonly<MirrorEntry<Part>>, nowMs: number): number {
    return Math.max(1, Math.ceil(nowMs - this.currentAtOf(entry)));
  }

  /** Returns a slow region's extra lag, which callers add to `ageMs`. It is 0 for other regions. */
  extraLagMs(region: string): number {
    return this.#extraMsByRegion?.get(region) ?? 0;
  }

  /** The time up to which all apps except `lateApps` are current. */
  get allCurrentAtMs(): number {
    // A few large apps that are slow to arrive must not make the whole cache look old, so they count as `lateApps`.
    if (this.#hasOnlyStragglers) return this.currentAtMs;
    // Earlier in a failover, the cache is current only up to the last time that the old primary confirmed.
    return this.#interruptedAtMs ?? this.currentAtMs;
  }

  /** The apps that are older than the rest: the stragglers, and those that the primary reports as late. */
  lateApps(): (readonly [app: string, currentAtMs: number])[] {
    const stragglers = this.#hasOnlyStragglers ? this.#inFlight : [];
    return [...new Set([...this.#reportedLateApps, ...stragglers])].flatMap((app) => {
      const entry = this.#entries.get(app);
      return entry?.part === undefined ? [] : [[app, this.completeAtOf(entry)] as const];
    });
  }

  get #hasOnlyStragglers(): boolean {
    const hasRequestedAll = this.#sendToPrimary !== undefined && !this.hasAppsLeftToRequest;
    return hasRequestedAll && this.#inFlight.size <= STRAGGLERS_MAX;
  }
}

/** Whether the new primary has yet to reply about this app. A reply would clear `staleSinceMs` or set `failure`. */
function isAwaitingNewPrimary({ staleSinceMs, failure }: MirrorEntry<unknown>): boolean {
  return staleSinceMs !== undefined && failure === undefined;
}

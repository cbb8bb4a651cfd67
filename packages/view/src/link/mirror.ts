/**
 * Caches the apps that another agent pushes to this agent. For example, a router subscribes to `web` at one agent in
 * iad, its "primary". The primary sends `web`'s state (a "part") at once, and again after each change. On the wire,
 * subscribing is called `follow`, and unsubscribing is called `drop`.
 *
 * If the primary fails, the cached parts are still served, but are marked as stale: the inherited `markStale` sets an
 * entry's `staleSinceMs`. Every app is then requested from a new primary, whose reply clears that mark.
 */
import type { AppReply, LinkRequest } from "../wire/messages.js";
import { AppRetries } from "./app-retries.js";
import { type EntryAge, MirrorAges } from "./mirror-ages.js";
import { Resumption } from "./resumption.js";

export interface MirrorEntry<Part> extends EntryAge {
  /** Undefined until the app's initial state arrives. */
  part: Part | undefined;
  /** Why the primary cannot send the app. `part` then keeps the last state that arrived. */
  failure: string | undefined;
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
}

export class Mirror<Part> extends MirrorAges {
  readonly #options: MirrorOptions<Part>;
  protected readonly entries = new Map<string, MirrorEntry<Part>>();
  readonly #listeners = new Set<(app: string) => void>();
  /** Sends a request to the primary. Undefined while the link has none. */
  #sendToPrimary: ((request: LinkRequest) => void) | undefined;
  /** The queue of apps to request from a new primary. `finish(app)` makes room for the next request. */
  protected readonly resumption: Resumption;
  readonly #retries = new AppRetries((app) => this.#sendSubscribe(app));
  #followsAllApps = false;
  /** The number of machines in all cached parts. */
  machines = 0;
  /** True once the subscription to all apps has delivered every app. */
  isWhole = false;

  constructor(options: MirrorOptions<Part>) {
    super();
    this.#options = options;
    this.resumption = new Resumption(options.resumingMax, this.entries, (app) => this.#sendSubscribe(app));
  }

  get isInUse(): boolean {
    return this.#followsAllApps || this.entries.size > 0;
  }

  get(app: string): Readonly<MirrorEntry<Part>> | undefined {
    return this.entries.get(app);
  }

  apps(): Iterable<string> {
    return this.entries.keys();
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
    const entry = this.entries.get(app);
    if (entry?.isFollowed !== true) return false;
    const hasAllColumns = entry.rowsSinceMs !== undefined;
    return hasAllColumns === wantsAllColumns;
  }

  /**
   * Subscribes to an app, or switches it between all columns and only the endpoint columns. The present part stays
   * until the new format arrives.
   */
  subscribe(app: string, wantsAllColumns: boolean, nowMs: number, saved?: SavedEntry<Part>): void {
    const entry = this.entries.get(app) ?? this.#add(app, nowMs);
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
    const entry = this.entries.get(app);
    if (entry?.isFollowed !== true) return;
    entry.isFollowed = false;
    this.#retries.delete(app);
    this.#options.sendToBothPrimaries({ drop: app });
    this.#forgetUnlessWanted(app, entry);
    this.resumption.finish(app);
  }

  setSubscribedToAll(isAll: boolean): void {
    if (isAll === this.#followsAllApps) return;
    this.#followsAllApps = isAll;
    this.isWhole = false;
    if (isAll) this.#sendToPrimary?.({ all: true });
    else this.#options.sendToBothPrimaries({ all: false });
    for (const [app, entry] of this.entries) this.#forgetUnlessWanted(app, entry);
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
    this.entries.set(app, entry);
    return entry;
  }

  #forgetUnlessWanted(app: string, entry: MirrorEntry<Part>): void {
    if (entry.isFollowed) return;
    // The subscription to all apps covers only the apps that exist. A deleted app's size is undefined.
    const belongsInListOfAllApps = this.#followsAllApps && this.#sizeOf(entry.part) !== undefined;
    if (belongsInListOfAllApps) return;
    this.#setPartAndCount(entry, undefined);
    this.entries.delete(app);
  }

  #sendSubscribe(app: string): void {
    const wantsAllColumns = this.entries.get(app)?.rowsSinceMs !== undefined;
    this.#sendToPrimary?.(wantsAllColumns ? { follow: app, rows: true } : { follow: app });
  }

  // 2. Storing what the primary sends.

  /** Stores a reply of the primary, which has either the app's state or a failure. */
  storeReply({ app, part, failure }: AppReply<Part>, nowMs: number): void {
    this.resumption.finish(app);
    const entry = this.entries.get(app) ?? (this.#followsAllApps ? this.#add(app, nowMs) : undefined);
    if (entry === undefined) return; // The app was unsubscribed while this reply was on its way.
    if (part === undefined) {
      entry.failure = failure ?? "its agent sent no state";
      this.markStale(entry);
      if (entry.isFollowed) this.#retries.add(app, nowMs);
    } else {
      this.#mergeAndStore(entry, part, nowMs);
      entry.failure = undefined;
      entry.staleSinceMs = undefined;
      this.#retries.delete(app);
    }
    this.#forgetUnlessWanted(app, entry);
    this.notify(app);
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

  /** Requests failed apps again once their pause is over. */
  retryFailedApps(nowMs: number): void {
    this.#retries.requestDue(nowMs);
  }

  // 3. Failing over to a new primary.

  /** Handles the loss of the primary. All parts are kept, but become stale. */
  detach(): void {
    this.resumption.interrupt(this.currentAtMs); // The lost primary had sent every change up to this time.
    this.#sendToPrimary = undefined;
    for (const entry of this.entries.values()) this.markStale(entry);
  }

  /** Starts requesting all subscribed apps from a new primary. */
  attach(send: (request: LinkRequest) => void): void {
    this.#sendToPrimary = send;
    this.resumption.start();
    if (this.#followsAllApps) send({ all: true });
  }

  /** Requests these apps ahead of their turn, unless the new primary has already sent them. */
  prioritize(apps: readonly string[]): void {
    for (const app of apps) {
      const entry = this.entries.get(app);
      if (entry?.isFollowed !== true) continue;
      if (isAwaitingNewPrimary(entry)) this.resumption.requestEarly(app);
    }
  }

  get hasAppsLeftToRequest(): boolean {
    return this.resumption.hasQueuedApps;
  }

  /** Whether every subscribed app has arrived from the new primary. */
  get hasResumed(): boolean {
    return this.resumption.interruptedAtMs === undefined;
  }

  /** Stores an update from the former primary, unless the new primary has sent the app. The entry stays stale. */
  storeFromFormerPrimary({ app, part }: AppReply<Part>, nowMs: number): void {
    const entry = this.entries.get(app);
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
    for (const [app, entry] of this.entries) {
      if (entry.isFollowed || !isAwaitingNewPrimary(entry)) continue;
      this.#setPartAndCount(entry, undefined);
      this.entries.delete(app);
      this.notify(app);
    }
  }
}

/** Whether the new primary has yet to reply about this app. A reply would clear `staleSinceMs` or set `failure`. */
function isAwaitingNewPrimary({ staleSinceMs, failure }: MirrorEntry<unknown>): boolean {
  return staleSinceMs !== undefined && failure === undefined;
}

/**
 * A link's cache of its subscribed apps, as the link's primary agent has sent them. One app's state is called a "part".
 * The mirror tracks the time up to which each part is known to be current. When the link switches to another agent, the
 * parts stay and grow older, while the mirror requests them again in batches ("resuming").
 */
import type { AgentStatus, AppReply, LinkRequest } from "../wire/messages.js";

export interface MirrorEntry<Part> {
  /** Undefined until the app's initial state arrives. */
  part: Part | undefined;
  /** Why the agent cannot send the app's state. `part` is then an earlier state. */
  failure: string | undefined;
  /** When `part` was last known to be current; undefined while the present agent keeps it current. */
  staleSinceMs: number | undefined;
  /** When the app was requested, or when its last part arrived. */
  atMs: number;
  /** Replaces the mirror's `currentAtMs` while the agent reports a separate lag for this app. */
  lateSinceMs: number | undefined;
  /** False for an app that is here only because of a subscription to all apps. */
  isFollowed: boolean;
  /** Since when whole rows have been wanted. Undefined while short records (only the endpoint columns) are enough. */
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
  readonly isOfSameAgent: boolean;
}

export interface MirrorOptions<Part> {
  readonly resumingMax: number;
  /** Sends a request to the primary, and to a former primary that is still connected. */
  readonly tellAll: (request: LinkRequest) => void;
  /** The number of machines in a part, or undefined if a subscription to all apps need not keep the part. */
  readonly sizeOf: (part: Part) => number | undefined;
  /** Combines a new part with the previous one. By default, the new part replaces it. */
  readonly merge?: (next: Part, before: PreviousPart<Part>) => Part;
}

/** A failed app is requested again after a pause that doubles. */
const RETRY_MIN_MS = 1000;
const RETRY_MAX_MS = 16_000;
/**
 * If at most this many apps have yet to arrive from a new agent, they are probably large. They get their own age, and
 * do not increase the age of the others.
 */
const STRAGGLERS_MAX = 16;

export class Mirror<Part> {
  readonly #options: MirrorOptions<Part>;
  readonly #entries = new Map<string, MirrorEntry<Part>>();
  readonly #listeners = new Set<(app: string) => void>();
  /** Sends a request to the primary. Undefined while the link has none. */
  #send: ((request: LinkRequest) => void) | undefined;
  /** The subscribed apps that have not been requested from the present agent yet. */
  #unsent: string[] = [];
  /** The apps that have been requested again, but have not arrived. */
  readonly #resuming = new Set<string>();
  /** The apps that the agent could not send, each with the start and the length of the pause before its retry. */
  readonly #failed = new Map<string, { readonly atMs: number; readonly pauseMs: number }>();
  /** Apps with `lateSinceMs`. */
  #late: readonly string[] = [];
  /** When the apps that the present agent has not sent yet were last known to be current. */
  #leftAtMs: number | undefined;
  /** On a worker, how much further behind than `currentAtMs` each slow region is. */
  #slowerMs: ReadonlyMap<string, number> | undefined;
  #followsAllApps = false;
  /** The present agent has sent every change up to this time. */
  currentAtMs = -Infinity;
  machines = 0;
  /** The subscription to all apps has delivered every app at least once. */
  isWhole = false;

  constructor(options: MirrorOptions<Part>) {
    this.#options = options;
  }

  get isInUse(): boolean {
    return this.#followsAllApps || this.#entries.size > 0;
  }

  /** Some apps still wait to be requested from the present agent. */
  get isResuming(): boolean {
    return this.#unsent.length > 0;
  }

  /** The present agent has sent every subscribed app. */
  get hasResumed(): boolean {
    return this.#leftAtMs === undefined;
  }

  /** Like `currentAtMs`, but also true for the apps that have not arrived again since the link changed its agent. `lateApps` are exempt. */
  get allCurrentAtMs(): number {
    return this.#hasFewStragglers ? this.currentAtMs : (this.#leftAtMs ?? this.currentAtMs);
  }

  get #hasFewStragglers(): boolean {
    return this.#send !== undefined && this.#unsent.length === 0 && this.#resuming.size <= STRAGGLERS_MAX;
  }

  /** Apps that are older than the others, with the time at which they were current. */
  lateApps(): (readonly [string, number])[] {
    return [...new Set([...this.#late, ...(this.#hasFewStragglers ? this.#resuming : [])])].flatMap((app) => {
      const entry = this.#entries.get(app);
      return entry?.part === undefined ? [] : [[app, this.currentAtOf(entry)] as const];
    });
  }

  currentAtOf({ staleSinceMs, lateSinceMs }: Readonly<MirrorEntry<Part>>): number {
    return staleSinceMs ?? lateSinceMs ?? this.currentAtMs;
  }

  /** Updates the ages from the present agent's response to a request that was sent at `sentMs`. */
  confirm(sentMs: number, { lag_ms: lagMs, late = [], slow }: AgentStatus): void {
    this.currentAtMs = Math.max(this.currentAtMs, sentMs - lagMs);
    // `currentAtMs` never goes back, so it may be later than this response implies. The slow regions' delays are
    // relative to the response, and must include that difference.
    const aheadMs = this.currentAtMs - (sentMs - lagMs);
    this.#slowerMs = slow && new Map(slow.map(([region, ms]) => [region, Math.ceil(ms + aheadMs)]));
    if (this.#late.length + late.length === 0) return;
    const lags = new Map(late);
    for (const app of [...this.#late, ...lags.keys()]) {
      const entry = this.#entries.get(app);
      const ms = lags.get(app);
      if (entry !== undefined) entry.lateSinceMs = ms === undefined ? undefined : sentMs - ms;
    }
    this.#late = [...lags.keys()];
  }

  get(app: string): Readonly<MirrorEntry<Part>> | undefined {
    return this.#entries.get(app);
  }

  apps(): Iterable<string> {
    return this.#entries.keys();
  }

  /** The most by which the entry can be out of date. */
  ageMs(entry: Readonly<MirrorEntry<Part>>, nowMs: number): number {
    return Math.max(1, Math.ceil(nowMs - this.currentAtOf(entry)));
  }

  /** What to add to `ageMs` for this region. */
  slowerMs(region: string): number {
    return this.#slowerMs?.get(region) ?? 0;
  }

  onChanged(listener: (app: string) => void): void {
    this.#listeners.add(listener);
  }

  notify(app: string): void {
    for (const listener of this.#listeners) listener(app);
  }

  follows(app: string, wantsRows: boolean): boolean {
    const entry = this.#entries.get(app);
    if (entry?.isFollowed !== true) return false;
    const followsRows = entry.rowsSinceMs !== undefined;
    return followsRows === wantsRows;
  }

  /**
   * Subscribes to an app, or switches it between whole rows and short records. The present part stays until the new
   * format arrives.
   */
  follow(app: string, wantsRows: boolean, nowMs: number, kept?: SavedEntry<Part>): void {
    const entry = this.#entries.get(app) ?? this.#add(app, nowMs);
    entry.isFollowed = true;
    entry.rowsSinceMs = wantsRows ? nowMs : undefined;
    // A saved entry's times are copied directly, but its part goes through `#put`, which counts the machines.
    if (kept !== undefined) this.#put(Object.assign(entry, { ...kept, part: undefined }), kept.part);
    this.#sendFollow(app);
  }

  drop(app: string): void {
    const entry = this.#entries.get(app);
    if (entry?.isFollowed !== true) return;
    entry.isFollowed = false;
    this.#failed.delete(app);
    this.#options.tellAll({ drop: app });
    this.#forgetUnlessWanted(app, entry);
    if (this.#resuming.delete(app)) this.#resume();
  }

  followAll(isAll: boolean): void {
    if (isAll === this.#followsAllApps) return;
    this.#followsAllApps = isAll;
    this.isWhole = false;
    if (isAll) this.#send?.({ all: true });
    else this.#options.tellAll({ all: false });
    for (const [app, entry] of this.#entries) this.#forgetUnlessWanted(app, entry);
  }

  /** Starts requesting all subscribed apps from a new primary. */
  attach(send: (request: LinkRequest) => void): void {
    this.#send = send;
    this.#unsent = [...this.#entries].flatMap(([app, { isFollowed }]) => (isFollowed ? [app] : []));
    this.#resume();
    if (this.#followsAllApps) send({ all: true });
  }

  /** Requests these apps ahead of their turn, if they have not arrived from the present agent. */
  prioritize(apps: readonly string[]): void {
    for (const app of apps) {
      const entry = this.#entries.get(app);
      const isWaiting = entry?.isFollowed === true && entry.staleSinceMs !== undefined && entry.failure === undefined;
      if (isWaiting && !this.#resuming.has(app)) this.#request(app);
    }
  }

  /**
   * Requests failed apps again once their pause is over. An agent that rejected an app for lack of room does not send
   * it by itself later.
   */
  retry(nowMs: number): void {
    for (const [app, { atMs, pauseMs }] of this.#failed) {
      if (nowMs < atMs + pauseMs) continue;
      this.#failed.set(app, { atMs: nowMs, pauseMs: Math.min(RETRY_MAX_MS, 2 * pauseMs) });
      this.#sendFollow(app);
    }
  }

  /** Call it when the link loses its primary. All parts are kept, and start to age. */
  detach(): void {
    this.#leftAtMs ??= this.currentAtMs;
    this.#send = undefined;
    this.#unsent = [];
    this.#resuming.clear();
    for (const entry of this.#entries.values())
      if (entry.part !== undefined) entry.staleSinceMs = this.currentAtOf(entry);
  }

  /** Stores a reply of the primary, which has either the app's state or a failure. */
  take({ app, part, failure }: AppReply<Part>, nowMs: number): void {
    if (this.#resuming.delete(app)) this.#resume();
    const entry = this.#entries.get(app) ?? (this.#followsAllApps ? this.#add(app, nowMs) : undefined);
    if (entry === undefined) return; // It was dropped meanwhile.
    if (part === undefined) {
      entry.failure = failure ?? "its agent sent no state";
      if (entry.part !== undefined) entry.staleSinceMs = this.currentAtOf(entry);
      if (entry.isFollowed && !this.#failed.has(app)) this.#failed.set(app, { atMs: nowMs, pauseMs: RETRY_MIN_MS });
    } else {
      this.#replace(entry, part, nowMs);
      entry.failure = undefined;
      entry.staleSinceMs = undefined;
      this.#failed.delete(app);
    }
    this.#forgetUnlessWanted(app, entry);
    this.notify(app);
  }

  /**
   * Accepts an update from the former primary, as long as the new one has not sent the app. The app's age keeps
   * growing.
   */
  takeFromFormer({ app, part }: AppReply<Part>, nowMs: number): void {
    const entry = this.#entries.get(app);
    if (part === undefined || entry?.isFollowed !== true || entry.staleSinceMs === undefined) return;
    this.#replace(entry, part, nowMs);
    this.notify(app);
  }

  #replace(entry: MirrorEntry<Part>, part: Part, nowMs: number): void {
    const ages = { ageMs: this.ageMs(entry, nowMs), heldMs: nowMs - entry.atMs };
    const before = entry.part && { part: entry.part, ...ages, isOfSameAgent: entry.staleSinceMs === undefined };
    this.#put(entry, (before && this.#options.merge?.(part, before)) ?? part);
    entry.atMs = nowMs;
  }

  /** Handles the end of a load of all apps. Any app that the agent has not sent no longer exists. */
  takeWhole(): void {
    if (!this.#followsAllApps) return;
    this.isWhole = true;
    for (const [app, entry] of this.#entries) {
      // Keep the apps that are subscribed by name, and those for which this agent has sent a state or a failure.
      if (entry.isFollowed || entry.staleSinceMs === undefined || entry.failure !== undefined) continue;
      this.#put(entry, undefined);
      this.#entries.delete(app);
      this.notify(app);
    }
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

  #put(entry: MirrorEntry<Part>, part: Part | undefined): void {
    this.machines += (this.#sizeOf(part) ?? 0) - (this.#sizeOf(entry.part) ?? 0);
    entry.part = part;
  }

  #sizeOf(part: Part | undefined): number | undefined {
    return part === undefined ? undefined : this.#options.sizeOf(part);
  }

  #forgetUnlessWanted(app: string, entry: MirrorEntry<Part>): void {
    if (entry.isFollowed || (this.#followsAllApps && this.#sizeOf(entry.part) !== undefined)) return;
    this.#put(entry, undefined);
    this.#entries.delete(app);
  }

  /** Requests further unsent apps, until `resumingMax` are outstanding. */
  #resume(): void {
    while (this.#resuming.size < this.#options.resumingMax) {
      const app = this.#unsent.pop();
      if (app === undefined) break;
      if (this.#entries.get(app)?.isFollowed === true) this.#request(app);
    }
    if (this.#resuming.size === 0) this.#leftAtMs = undefined;
  }

  #request(app: string): void {
    this.#resuming.add(app);
    this.#sendFollow(app);
  }

  #sendFollow(app: string): void {
    this.#send?.(this.#entries.get(app)?.rowsSinceMs === undefined ? { follow: app } : { follow: app, rows: true });
  }
}

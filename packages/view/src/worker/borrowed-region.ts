/**
 * Lets a worker with a stale replica read ("borrow") its own region's apps through a router, which gets them from an
 * agent that is current. Otherwise, a worker with a full disk or blocked gossip would keep serving deleted machines.
 * Borrowing uses a separate link, so that starting and stopping it does not disturb the other regions. It covers only
 * the apps that clients request from this worker.
 *
 *   own replica ──stale for borrowAfterMs──► asks the routers ──one is current──► borrows ──caught up──► own replica
 *                                                   ▲──none has been current for borrowedKeepMs──┘
 */
import { type EndpointRules, WHOLE_REGION } from "@patina/endpoints";
import type { Cancel, Clock } from "../clock.js";
import { borrowingLinkConfig, type LinkConfig, type ViewConfig } from "../config.js";
import { Link } from "../link/link.js";
import type { Composed } from "../app-snapshot.js";
import { regionAgeOf } from "../sources/ages.js";
import { type RegionLink, sizeOfRegionPart } from "../sources/region-answers.js";
import type { Connect, RegionPart } from "../wire/messages.js";
import { columnsOf } from "../wire/parts.js";
import { amended } from "./amend.js";
import type { OwnRegion } from "./own-region.js";

export interface BorrowedRegionOptions {
  readonly clock: Clock;
  readonly viewConfig: ViewConfig;
  readonly linkConfig: LinkConfig;
  /** Opens a connection to a router. */
  readonly connect: Connect<RegionPart>;
  readonly routers: () => readonly string[];
  readonly own: OwnRegion;
  readonly rules: EndpointRules;
}

export interface Borrowed {
  /** The app's state, with its age as of now. */
  readonly part: RegionPart;
  /**
   * More than 0 if the state may still lack changes, because no router is current any more, or because it includes rows
   * from the stale replica.
   */
  readonly staleMs: number;
  /** The age of the link through the router. */
  readonly ageMs: Composed["ageMs"];
}

/**
 * The status of a borrowed app:
 * - `awaited`: it has just been requested, and a router is about to send it.
 * - `live`: a router is sending its changes.
 * - `kept`: it is no longer current, but is more recent than the worker's own replica.
 */
type BorrowStatus = "awaited" | "live" | "kept";

export const CHECK_EVERY_MS = 500;

export class BorrowedRegion {
  readonly #options: BorrowedRegionOptions;
  /** For each app, the number of `hold` calls that have not been released. */
  readonly #holders = new Map<string, number>();
  /** An app without a status is served from the worker's own replica. */
  readonly #statuses = new Map<string, BorrowStatus>();
  readonly #listeners = new Set<(app: string) => void>();
  #link: RegionLink | undefined;
  #cancelCheck: Cancel | undefined;
  /** The region has drained or removed this worker, which then adds none of its own writes to the relayed state. */
  #isExcluded = false;
  #isClosed = false;

  constructor(options: BorrowedRegionOptions) {
    this.#options = options;
    options.own.onChanged((app) => (app === undefined ? this.#check() : undefined));
  }

  get machines(): number {
    return this.#link?.mirror.machines ?? 0;
  }

  /** A router reaches a current agent of the region. */
  get isCurrent(): boolean {
    return this.#link?.isCurrent === true;
  }

  onChanged(listener: (app: string) => void): void {
    this.#listeners.add(listener);
  }

  /** Until `release`, the app is borrowed whenever the worker's replica is stale. */
  hold(app: string): void {
    this.#holders.set(app, (this.#holders.get(app) ?? 0) + 1);
    if (this.#cancelCheck === undefined) this.#check();
    if (this.#link?.isCurrent !== true || this.#link.mirror.get(app) !== undefined) return;
    this.#link.follow(app, true);
    this.#statuses.set(app, "awaited");
  }

  release(app: string): void {
    const remainingHolders = (this.#holders.get(app) ?? 0) - 1;
    if (remainingHolders > 0) return void this.#holders.set(app, remainingHolders);
    this.#holders.delete(app);
    this.#link?.mirror.drop(app);
    if (this.#statuses.delete(app)) this.#notify(app);
  }

  /**
   * Whether callers should wait for the router, because the worker's replica may have only machines that are long gone.
   */
  isAwaited(app: string): boolean {
    return this.#statuses.get(app) === "awaited";
  }

  /** The state to serve instead of `ownPart`, or undefined if the worker has to use its own replica. */
  replacementFor(app: string, ownPart: RegionPart | undefined): Borrowed | undefined {
    const link = this.#link;
    const status = this.#statuses.get(app);
    const entry = link?.mirror.get(app);
    if (link === undefined || entry?.part === undefined || status === undefined) return undefined;
    const { clock, own, rules } = this.#options;
    const nowMs = clock.monotonicMs();
    const { age_ms: lateMs } = entry.part;
    const relayed =
      lateMs === undefined ? entry.part : { ...entry.part, age_ms: Math.ceil(lateMs + nowMs - entry.atMs) };
    const hasWritten = (id: string): boolean => own.hasWritten?.(app, id) === true;
    const part = this.#isExcluded ? relayed : amended(relayed, { worker: own.worker, rules, own: ownPart, hasWritten });
    const keptMs = status === "kept" ? this.#ageMs(app, nowMs) : 0;
    // A part that was amended from the worker's replica is as stale as that replica.
    const staleMs = Math.max(keptMs, part === relayed ? 0 : this.#staleMs);
    return { part, staleMs, ageMs: regionAgeOf(link.mirror, entry, own.name) };
  }

  close(): void {
    this.#isClosed = true;
    this.#cancelCheck?.();
    this.#link?.close();
  }

  get #staleMs(): number {
    return this.#options.own.staleMs?.() ?? 0;
  }

  /** Opens or closes the link, and updates each app's status. It reschedules itself while the replica is stale. */
  #check(): void {
    const { clock, own, viewConfig } = this.#options;
    const staleMs = this.#isClosed ? 0 : this.#staleMs;
    this.#cancelCheck?.();
    this.#cancelCheck = staleMs === 0 ? undefined : clock.after(CHECK_EVERY_MS, () => this.#check());
    if (staleMs === 0) {
      this.#link?.close();
      this.#link = undefined;
    } else if (staleMs >= viewConfig.borrowAfterMs) this.#link ??= this.#open();
    // Subscribe only once a router is current, so that a region with two stale halves adds no subscriptions to the
    // routers.
    if (this.#link?.isCurrent === true) for (const app of this.#holders.keys()) this.#link.follow(app, true);
    const wasExcluded = this.#isExcluded;
    // Closing the link clears the exclusion. While an open link has no list of excluded workers, nothing changes.
    const excluded = this.#link === undefined ? [] : this.#link.excluded;
    this.#isExcluded = excluded?.some((name) => name === own.worker || name === WHOLE_REGION) ?? wasExcluded;
    for (const app of this.#link?.mirror.apps() ?? this.#statuses.keys())
      if (this.#updateStatus(app) || this.#isExcluded !== wasExcluded) this.#notify(app);
  }

  #open(): RegionLink {
    const { clock, linkConfig, routers, rules } = this.#options;
    const link: RegionLink = new Link({
      clock,
      config: { ...linkConfig, ...borrowingLinkConfig },
      columns: columnsOf(rules),
      agents: routers,
      connect: this.#connect,
      sizeOf: sizeOfRegionPart,
    });
    link.mirror.onChanged((app) => {
      this.#updateStatus(app);
      this.#notify(app);
    });
    link.wake();
    return link;
  }

  /**
   * A router of an earlier release ignores `only`. It is disconnected at its first response, before any app is
   * requested.
   */
  readonly #connect: Connect<RegionPart> = (api, events) => {
    const channel = this.#options.connect(api, {
      ...events,
      onReply: (reply) =>
        "answered" in reply && reply.relays !== true
          ? events.onClosed("its release does not relay a region")
          : events.onReply(reply),
    });
    channel.send({ only: this.#options.own.name });
    return channel;
  };

  /** Returns whether the app's status has changed. */
  #updateStatus(app: string): boolean {
    const before = this.#statuses.get(app);
    const status = this.#statusOf(app);
    if (status === undefined) this.#statuses.delete(app);
    else this.#statuses.set(app, status);
    return status !== before;
  }

  #statusOf(app: string): BorrowStatus | undefined {
    const { clock, viewConfig, own } = this.#options;
    const link = this.#link;
    const nowMs = clock.monotonicMs();
    const entry = link?.mirror.get(app);
    if (link === undefined || entry === undefined) return undefined;
    if (entry.part === undefined) {
      const isComing = this.isAwaited(app) && link.isAwaited(entry) && nowMs < entry.atMs + viewConfig.firstReplyMs;
      return isComing ? "awaited" : undefined;
    }
    if (link.isCurrent && link.whyStale(entry, nowMs) === undefined) return "live";
    // Behind a network partition, the replica still receives this side's changes, so it soon becomes the better source.
    // A replica that cannot be written never does.
    const keepMs = own.isFrozen?.() === true ? Infinity : viewConfig.borrowedKeepMs;
    const isYoung = this.#ageMs(app, nowMs) <= Math.min(keepMs, this.#staleMs);
    // An app that has fallen back to the replica is borrowed again only once it is live, so that it does not flip back
    // and forth.
    return isYoung && this.#statuses.has(app) ? "kept" : undefined;
  }

  #ageMs(app: string, nowMs: number): number {
    const link = this.#link;
    const entry = link?.mirror.get(app);
    return link && entry ? Math.max(link.mirror.ageMs(entry, nowMs), link.staleness.msAt(nowMs)) : Infinity;
  }

  #notify(app: string): void {
    for (const listener of this.#listeners) listener(app);
  }
}

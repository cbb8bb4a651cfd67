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
import type { Composed } from "../seen.js";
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
type Standing = "awaited" | "live" | "kept";

export const LOOK_EVERY_MS = 500;

export class BorrowedRegion {
  readonly #options: BorrowedRegionOptions;
  readonly #holders = new Map<string, number>();
  /** An app without a status is served from the worker's own replica. */
  readonly #standings = new Map<string, Standing>();
  readonly #listeners = new Set<(app: string) => void>();
  #link: RegionLink | undefined;
  #cancelLook: Cancel | undefined;
  /** The region has drained or removed this worker, which then adds none of its own writes to the relayed state. */
  #isExcluded = false;
  #isClosed = false;

  constructor(options: BorrowedRegionOptions) {
    this.#options = options;
    options.own.onChanged((app) => (app === undefined ? this.#look() : undefined));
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
    if (this.#cancelLook === undefined) this.#look();
    if (this.#link?.isCurrent !== true || this.#link.mirror.get(app) !== undefined) return;
    this.#link.follow(app, true);
    this.#standings.set(app, "awaited");
  }

  release(app: string): void {
    const left = (this.#holders.get(app) ?? 0) - 1;
    if (left > 0) return void this.#holders.set(app, left);
    this.#holders.delete(app);
    this.#link?.mirror.drop(app);
    if (this.#standings.delete(app)) this.#tell(app);
  }

  /**
   * Whether callers should wait for the router, because the worker's replica may have only machines that are long gone.
   */
  isAwaited(app: string): boolean {
    return this.#standings.get(app) === "awaited";
  }

  /** The state to serve instead of `ownPart`, or undefined if the worker has to use its own replica. */
  instead(app: string, ownPart: RegionPart | undefined): Borrowed | undefined {
    const link = this.#link;
    const [standing, held] = [this.#standings.get(app), link?.mirror.get(app)];
    if (link === undefined || held?.part === undefined || standing === undefined) return undefined;
    const { clock, own, rules } = this.#options;
    const nowMs = clock.monotonicMs();
    const { age_ms: lateMs } = held.part;
    const told = lateMs === undefined ? held.part : { ...held.part, age_ms: Math.ceil(lateMs + nowMs - held.atMs) };
    const hasWritten = (id: string): boolean => own.hasWritten?.(app, id) === true;
    const part = this.#isExcluded ? told : amended(told, { worker: own.worker, rules, own: ownPart, hasWritten });
    const keptMs = standing === "kept" ? this.#ageMs(app, nowMs) : 0;
    const staleMs = Math.max(keptMs, part === told ? 0 : this.#staleMs);
    return { part, staleMs, ageMs: regionAgeOf(link.mirror, held, own.name) };
  }

  close(): void {
    this.#isClosed = true;
    this.#cancelLook?.();
    this.#link?.close();
  }

  get #staleMs(): number {
    return this.#options.own.staleMs?.() ?? 0;
  }

  /** Opens or closes the link, and updates each app's status. It reschedules itself while the replica is stale. */
  #look(): void {
    const { clock, own, viewConfig } = this.#options;
    const staleMs = this.#isClosed ? 0 : this.#staleMs;
    this.#cancelLook?.();
    this.#cancelLook = staleMs === 0 ? undefined : clock.after(LOOK_EVERY_MS, () => this.#look());
    if (staleMs === 0) {
      this.#link?.close();
      this.#link = undefined;
    } else if (staleMs >= viewConfig.borrowAfterMs) this.#link ??= this.#open();
    // Subscribe only once a router is current, so that a region with two stale halves adds no subscriptions to the
    // routers.
    if (this.#link?.isCurrent === true) for (const app of this.#holders.keys()) this.#link.follow(app, true);
    const [wasExcluded, excluded] = [this.#isExcluded, this.#link === undefined ? [] : this.#link.excluded];
    this.#isExcluded = excluded?.some((name) => name === own.worker || name === WHOLE_REGION) ?? wasExcluded;
    for (const app of this.#link?.mirror.apps() ?? this.#standings.keys())
      if (this.#judge(app) || this.#isExcluded !== wasExcluded) this.#tell(app);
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
      this.#judge(app);
      this.#tell(app);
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
  #judge(app: string): boolean {
    const [before, standing] = [this.#standings.get(app), this.#standingOf(app)];
    if (standing === undefined) this.#standings.delete(app);
    else this.#standings.set(app, standing);
    return standing !== before;
  }

  #standingOf(app: string): Standing | undefined {
    const { clock, viewConfig, own } = this.#options;
    const [link, nowMs] = [this.#link, clock.monotonicMs()];
    const held = link?.mirror.get(app);
    if (link === undefined || held === undefined) return undefined;
    if (held.part === undefined) {
      const isComing = this.isAwaited(app) && link.isAwaited(held) && nowMs < held.atMs + viewConfig.firstWordMs;
      return isComing ? "awaited" : undefined;
    }
    if (link.isCurrent && link.whyStale(held, nowMs) === undefined) return "live";
    // Behind a network partition, the replica still receives this side's changes, so it soon becomes the better source.
    // A replica that cannot be written never does.
    const keepMs = own.isFrozen?.() === true ? Infinity : viewConfig.borrowedKeepMs;
    const isYoung = this.#ageMs(app, nowMs) <= Math.min(keepMs, this.#staleMs);
    // An app that has fallen back to the replica is borrowed again only once it is live, so that it does not flip back
    // and forth.
    return isYoung && this.#standings.has(app) ? "kept" : undefined;
  }

  #ageMs(app: string, nowMs: number): number {
    const link = this.#link;
    const held = link?.mirror.get(app);
    return link && held ? Math.max(link.mirror.ageMs(held, nowMs), link.staleness.msAt(nowMs)) : Infinity;
  }

  #tell(app: string): void {
    for (const listener of this.#listeners) listener(app);
  }
}

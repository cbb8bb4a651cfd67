/**
 * A stale worker's own region, taken from a router that follows it at a current agent. It has a link of its own, so that neither its
 * beginning nor its end disturbs the other regions, and it has only the apps that somebody asks this worker for.
 *
 *   own copy ──stale for borrowAfterMs──► asks the routers ──one is current──► borrows ──the copy is current──► own copy
 *                                                ▲──none has been current for borrowedKeepMs──┘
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
  /** Its age is that of this moment. */
  readonly part: RegionPart;
  /** More than 0 if it may lack changes all the same: no router is current any more, or it has rows that only the stale copy vouches for. */
  readonly staleMs: number;
  /** Of the way through the router. */
  readonly ageMs: Composed["ageMs"];
}

/** `awaited`: it is asked for the first time, and a router is about to tell. `kept`: it is no longer current, but younger than the own copy. */
type Standing = "awaited" | "live" | "kept";

export const LOOK_EVERY_MS = 500;

export class BorrowedRegion {
  readonly #options: BorrowedRegionOptions;
  readonly #holders = new Map<string, number>();
  /** Apps without a standing are answered from the own copy. */
  readonly #standings = new Map<string, Standing>();
  readonly #listeners = new Set<(app: string) => void>();
  #link: RegionLink | undefined;
  #cancelLook: Cancel | undefined;
  /** The region has drained or removed this worker, which then has nothing to add. */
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

  /** Until `release`, the app is borrowed whenever the own copy is stale. */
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

  /** Callers should wait, since the own copy may have only machines that are long gone. */
  isAwaited(app: string): boolean {
    return this.#standings.get(app) === "awaited";
  }

  /** What replaces the app's part of the own copy. Undefined if that has to do. */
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

  /** It repeats while the own copy is stale. */
  #look(): void {
    const { clock, own, viewConfig } = this.#options;
    const staleMs = this.#isClosed ? 0 : this.#staleMs;
    this.#cancelLook?.();
    this.#cancelLook = staleMs === 0 ? undefined : clock.after(LOOK_EVERY_MS, () => this.#look());
    if (staleMs === 0) {
      this.#link?.close();
      this.#link = undefined;
    } else if (staleMs >= viewConfig.borrowAfterMs) this.#link ??= this.#open();
    // While no router is current, the link only asks. So the halves of a region cost a router no app.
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

  /** A router of an earlier release ignores `only`. It is left at its first answer, before it is asked for any app. */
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

  /** Returns whether the app's standing has changed. */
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
    // Behind a cut, the own copy has the later changes of this side. A frozen one has none.
    const keepMs = own.isFrozen?.() === true ? Infinity : viewConfig.borrowedKeepMs;
    const isYoung = this.#ageMs(app, nowMs) <= Math.min(keepMs, this.#staleMs);
    // An app that has gone back to the own copy returns only once it is live, so that it does not swing.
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

/**
 * Supplies the data for a worker's view, its in-memory cache of apps. The worker's own region comes from its replica,
 * unless that is stale (see `borrowed-region.ts`), and all other regions come through a router. While no router is
 * reachable, subscribed apps keep their last known machines. No app is then reported as absent, unless this region is
 * the whole fleet.
 */
import { type EndpointRules, withTrustedCopies } from "@patina/endpoints";
import {
  AS_MINORITY,
  isWhole,
  joinSpellings,
  type Location,
  type Missing,
  nearestFirst,
  type PlacedRegion,
} from "@patina/placement";
import type { Clock } from "../clock.js";
import type { LinkConfig, ViewConfig } from "../config.js";
import { Link } from "../link/link.js";
import type { AnyPart, Connect, FleetPart, KnownPlace, RegionPart } from "../wire/messages.js";
import type { MirrorEntry } from "../link/mirror.js";
import type { AppChangeKind, Composed, Need, ViewSource } from "../app-snapshot.js";
import { type Columns, columnsOf } from "../wire/parts.js";
import { ageAt, aged, fleetAgeOf } from "../sources/ages.js";
import { BorrowedRegion, CHECK_EVERY_MS } from "./borrowed-region.js";
import type { OwnRegion } from "./own-region.js";
import { carryOver, type KeptRegion } from "./carry-over.js";
import { machinesIn, partFor, rowsAwaitedUntilMs } from "../sources/region-answers.js";

export interface WorkerSourceOptions {
  readonly clock: Clock;
  readonly viewConfig: ViewConfig;
  readonly linkConfig: LinkConfig;
  /**
   * Opens a connection to a router. Its first requests decide whether it carries the other regions or the worker's own.
   */
  readonly connect: Connect<AnyPart>;
  readonly routers: () => readonly string[];
  readonly own: OwnRegion;
  readonly rules: EndpointRules;
  /** How long the other regions' machines are kept while no router reports on them. */
  readonly keepMs: number;
  readonly onUpdate?: () => void;
}

/** What the other regions contribute to an app's snapshot. */
interface OtherRegions {
  readonly regions: readonly PlacedRegion[];
  readonly missing: readonly Missing[];
  /** A router's response is still on its way. */
  readonly isPending?: boolean;
  /** The app cannot run in any region beyond those in `regions` and `missing`. */
  readonly isWhole?: boolean;
  /** The worker still has a router's last response, or has no routers, so it need not wait for further regions. */
  readonly expectsNoOtherRegion?: boolean;
  readonly expiresAtMs: number;
  /** Computes the age of the link to the router. It is set only while a router is sending the app's changes. */
  readonly liveAge?: Composed["ageMs"];
}

/**
 * What the worker's own region contributes. If `failure` is set, the region may have more machines than `here` lists.
 */
export interface OwnRegionState {
  readonly here?: PlacedRegion | undefined;
  readonly failure?: string;
  readonly isPending?: boolean;
  /** The age of the link, if the region is read through a router. */
  readonly liveAge?: Composed["ageMs"] | undefined;
}

/** Nothing is missing if the question is only about the own region, or if the fleet has no other region. */
const NO_OTHERS: OtherRegions = { regions: [], missing: [], isWhole: true, expiresAtMs: Infinity };

/** Stands for the regions that a worker cannot name. */
export const ALL_OTHERS = "(all others)";

export class WorkerSource implements ViewSource {
  readonly link: Link<FleetPart>;
  readonly borrowed: BorrowedRegion;
  readonly #options: WorkerSourceOptions;
  readonly #listeners = new Set<(app: string | undefined, kind?: AppChangeKind) => void>();
  readonly #dropListeners = new Set<(app: string) => void>();
  readonly #wanted = new Set<string>();
  readonly rules: EndpointRules;
  readonly columns: Columns;
  regions: ReadonlyMap<string, Location | undefined>;

  constructor(options: WorkerSourceOptions) {
    const { clock, linkConfig: config, connect, routers, own } = options;
    this.#options = options;
    this.rules = options.rules;
    this.columns = columnsOf(options.rules);
    this.regions = new Map([[own.name, undefined]]);
    this.link = new Link({
      clock,
      config,
      columns: this.columns,
      agents: routers,
      onUpdate: options.onUpdate,
      connect: (api, events) => {
        const channel = connect(api, events);
        channel.send({ without: own.name });
        return channel;
      },
      sizeOf: ({ regions }) => regions.reduce((sum, { instances }) => sum + instances.length, 0),
      merge: (next, before) => carryOver(next, before, options.keepMs),
      onRegions: (places) => this.setRegions(places),
    });
    this.borrowed = new BorrowedRegion(options);
    this.borrowed.onChanged((app) => this.#notify(app));
    this.link.mirror.onChanged((app) => this.#notify(app));
    this.link.onStatusChange(() => this.#notifyAll());
    own.onChanged((app, kind) => (app === undefined ? this.#notifyAll(kind) : this.#notify(app, kind)));
  }

  get machines(): number {
    return this.link.mirror.machines + this.borrowed.machines;
  }

  /**
   * How to rank the worker's own region while the worker can reach less than half of it. If no router is reachable
   * either, it is more likely that the worker is isolated than that the region is lost. If a router reaches a current
   * agent, the region is intact, and usually only this host's gossip port is blocked.
   */
  ownContact(hearsRouter: boolean): Pick<PlacedRegion, "contact" | "minority"> {
    const { own, clock } = this.#options;
    if (this.borrowed.isCurrent && own.reachesNoPeer?.() !== true) return {};
    // The routers' roll call tells the worker which hosts are running, so the region keeps its rank.
    if (!this.borrowed.isCurrent && own.hasRollCall?.() === true) return AS_MINORITY;
    return hearsRouter && clock.monotonicMs() >= this.#lostAtMs ? { contact: "lost" } : {};
  }

  /** Explains why a worker that knows no router cannot answer for other regions. */
  get whyNoRouter(): string {
    return this.#options.own.isStandalone?.() === true
      ? "this worker is not in step with its peers, so it cannot answer for the whole fleet"
      : "no global agent is configured";
  }

  /** When a worker that is cut off starts to treat its own region as lost. Infinity while it is not cut off. */
  get #lostAtMs(): number {
    const { own, linkConfig } = this.#options;
    return (own.cutOffSinceMs?.() ?? Infinity) + linkConfig.lostAfterMs;
  }

  setRegions(places: readonly KnownPlace[]): void {
    const regions = new Map<string, Location | undefined>([[this.#options.own.name, undefined]]);
    for (const { region, location } of places) regions.set(region, location);
    // A router that is still loading must not make the worker forget the regions of its subscribed apps.
    if (places.length === 0 || JSON.stringify([...regions]) === JSON.stringify([...this.regions])) return;
    this.regions = regions;
    this.#notifyAll();
  }

  onChanged(listener: (app: string | undefined, kind?: AppChangeKind) => void): void {
    this.#listeners.add(listener);
  }

  onDropped(listener: (app: string) => void): void {
    this.#dropListeners.add(listener);
  }

  isKnown(app: string): boolean {
    return (this.link.mirror.get(app)?.part?.regions.length ?? 0) > 0;
  }

  /** Whether the app's cached state is still usable, but could not be fetched again because no router is responding. */
  isLastKnown(app: string): boolean {
    const { clock, linkConfig, keepMs } = this.#options;
    const entry = this.link.mirror.get(app);
    if (entry?.part === undefined || (entry.part.regions.length === 0 && entry.part.names === undefined)) return false;
    const ageMs = this.link.mirror.ageMs(entry, clock.monotonicMs());
    return ageMs > linkConfig.failAfterMs && ageMs <= keepMs;
  }

  /**
   * Sets how much of the app is needed, or unsubscribes if `need` is undefined. The need `own` covers only this region,
   * and so ends the subscription to the others.
   */
  want(app: string, need: Need | undefined): void {
    if (need === undefined) {
      if (this.#wanted.delete(app)) this.borrowed.release(app);
    } else if (!this.#wanted.has(app)) {
      this.#wanted.add(app);
      this.borrowed.hold(app);
    }
    if (need === "endpoints" || need === "rows") return this.link.follow(app, need === "rows");
    this.link.mirror.drop(app);
    for (const listener of this.#dropListeners) listener(app);
  }

  compose(app: string, need: Need): Composed {
    const { clock, own } = this.#options;
    const entry = need === "own" ? undefined : this.link.mirror.get(app);
    const nowMs = clock.monotonicMs();
    const others = need === "own" ? NO_OTHERS : this.#otherRegions(entry, need, nowMs);
    const { here, failure, isPending = false, liveAge } = this.own(app, need);
    const hearsRouter = others.liveAge !== undefined;
    const lostAtMs = hearsRouter ? this.#lostAtMs : Infinity;
    const contactFields = this.ownContact(hearsRouter);
    const reported = nearestFirst(
      [...(here ? [{ ...here, ...contactFields }] : []), ...others.regions],
      own.name,
      (it) => this.regions.get(it),
    );
    // Without a router, a missing region does not prove that a moved machine is gone, so its copied row stays listed.
    const regions = hearsRouter ? reported : reported.map(withTrustedCopies);
    const missing = [...(failure === undefined ? [] : [{ region: own.name, reason: failure }]), ...others.missing];
    const complete = others.isWhole === true && missing.length === 0 && regions.every(isWhole);
    const resultIfEmpty = complete ? "absent" : "unknown";
    const placement = {
      app,
      result: regions.length > 0 ? "found" : resultIfEmpty,
      complete,
      regions,
      missing,
    } as const;
    // An app that runs only in this region does not age with the link to the router.
    const dependsOnRouter = others.regions.length > 0 || regions.length === 0;
    const liveAges = [dependsOnRouter ? others.liveAge : undefined, liveAge].filter((it) => it !== undefined);
    // The snapshot expires at the next check of an awaited app, or when the worker's own region starts to count as
    // lost.
    const ownUntilMs = Math.min(isPending ? nowMs + CHECK_EVERY_MS : Infinity, nowMs < lostAtMs ? lostAtMs : Infinity);
    return {
      placement,
      isPending: isPending || others.isPending === true,
      hasPartialMap: others.isWhole !== true,
      expectsNoOtherRegion: others.expectsNoOtherRegion,
      names: joinSpellings(own.spellingsOf(app), entry?.part?.names),
      expiresAtMs: Math.min(others.expiresAtMs, ownUntilMs),
      ageMs: ageAt(regions, nowMs, liveAges),
    };
  }

  /**
   * The app's state in the worker's own region. A stale worker reads it through a router only if it subscribes to the
   * app.
   */
  own(app: string, need: Need): OwnRegionState {
    const { own } = this.#options;
    if (this.borrowed.isAwaited(app)) return { failure: STALE_HERE, isPending: true };
    const reply = own.replyOf(app);
    const borrowed = this.borrowed.replacementFor(app, reply.part);
    const { part, staleMs } = borrowed ?? { part: reply.part, staleMs: own.staleMs?.() ?? 0 };
    if (part === undefined) return { failure: reply.failure ?? "" };
    const here = placedHere(own.name, partFor(need, part), staleMs);
    return { here, liveAge: borrowed?.ageMs, ...(staleMs > 0 && { failure: STALE_HERE }) };
  }

  close(): void {
    this.link.close();
    this.borrowed.close();
  }

  #otherRegions(entry: Readonly<MirrorEntry<FleetPart>> | undefined, need: Need, nowMs: number): OtherRegions {
    const { keepMs, own, routers, viewConfig } = this.#options;
    const { mirror } = this.link;
    const allMissing = (reason: string): OtherRegions => ({
      regions: [],
      missing: [{ region: ALL_OTHERS, reason }],
      expiresAtMs: Infinity,
    });
    if (own.isWholeFleet?.() === true) return NO_OTHERS;
    if (entry === undefined || routers().length === 0)
      return { ...allMissing(this.whyNoRouter), expectsNoOtherRegion: routers().length === 0 };
    // Undefined while a router is sending the app's changes.
    const reason = this.link.whyStale(entry, nowMs);
    // Wait a limited time for the app's initial state, or for whole rows if only some columns have arrived. A deadline
    // of `-Infinity` means that there is nothing to wait for.
    const rowsUntilMs =
      need === "rows" && reason === undefined ? rowsAwaitedUntilMs(entry, 2 * viewConfig.firstReplyMs) : -Infinity;
    if (entry.part === undefined || nowMs < rowsUntilMs) {
      const waitUntilMs = this.link.isAwaited(entry) ? entry.atMs + 2 * viewConfig.firstReplyMs : rowsUntilMs;
      const isPending = nowMs < waitUntilMs;
      return {
        ...allMissing(reason ?? "no router has answered yet"),
        isPending,
        expiresAtMs: isPending ? waitUntilMs : Infinity,
      };
    }
    const silentMs = reason === undefined ? 0 : mirror.ageMs(entry, nowMs);
    if (reason !== undefined && silentMs > keepMs) return allMissing(reason);
    let expiresAtMs = reason === undefined ? Infinity : nowMs + keepMs - silentMs + 1;
    // Bring each region's age up to date. A region that was carried over from an earlier router is dropped at its
    // `ageMaxMs`. A region whose source is `index` has no rows, so it is never marked as shortened or kept.
    const regions = entry.part.regions.flatMap(
      ({ ageMaxMs = Infinity, shortened, ...reported }: KeptRegion): PlacedRegion[] => {
        const lacksColumns =
          need === "rows" && (shortened ?? entry.part?.short) === true && reported.source !== "index";
        const region = aged<PlacedRegion>(
          lacksColumns ? { ...reported, shortened: true } : reported,
          nowMs - entry.atMs,
        );
        if (region.ageMs > ageMaxMs) return [];
        expiresAtMs = Math.min(expiresAtMs, nowMs + ageMaxMs - region.ageMs + 1);
        if (reason === undefined || region.source === "index") return [region];
        const ageMs = Math.max(silentMs + mirror.slowerMs(region.region), region.ageMs);
        return [{ ...region, grade: "stale", source: "kept", ageMs, note: reason }];
      },
    );
    // `blind` means that the router's map is incomplete.
    const { missing, blind } = entry.part;
    if (reason !== undefined)
      return { ...allMissing(reason), regions, expiresAtMs, expectsNoOtherRegion: blind !== true };
    return { regions, missing, isWhole: blind !== true, expiresAtMs, liveAge: fleetAgeOf(mirror, entry) };
  }

  #notifyAll(kind?: AppChangeKind): void {
    for (const app of this.#wanted) this.#notify(app, kind);
  }

  #notify(app: string, kind?: AppChangeKind): void {
    for (const listener of this.#listeners) listener(app, kind);
  }
}

/** Undefined if the region does not have the app. */
export function placedHere(region: string, part: RegionPart, staleMs: number): PlacedRegion | undefined {
  if (part.class === null) return undefined;
  const { machines: instances, ...more } = machinesIn(part);
  const ageMs = Math.max(part.age_ms ?? 0, staleMs);
  const note = staleMs > 0 ? STALE_HERE : BEHIND;
  const age = ageMs === 0 ? ({ grade: "live", ageMs } as const) : ({ grade: "stale", ageMs, note } as const);
  return { region, class: part.class, ...age, source: "region", instances, ...more };
}

const STALE_HERE = "this agent may lack changes of its region";
const BEHIND = "this agent has not caught up with its region";

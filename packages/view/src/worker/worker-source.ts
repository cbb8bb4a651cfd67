/**
 * Supplies the data for a worker's view, its in-memory cache of apps. The worker's own region comes from its replica,
 * unless that is stale (see `borrowed-region.ts`), and all other regions come through a router. While no router is
 * reachable, subscribed apps keep their last known machines. No app is then reported as absent, unless this region is
 * the whole fleet.
 *
 * The view calls `want` to subscribe to an app, and `compose` to join the own region and the others into a snapshot.
 * When the replica or the router reports a change, the source notifies the view, which then composes the app again.
 */
import { type EndpointRules, withTrustedCopies } from "@patina/endpoints";
import { AS_MINORITY, joinSpellings, type Location, nearestFirst, type PlacedRegion } from "@patina/placement";
import type { Clock } from "../clock.js";
import type { LinkConfig, ViewConfig } from "../config.js";
import { Link } from "../link/link.js";
import type { AnyPart, Connect, FleetPart, KnownPlace } from "../wire/messages.js";
import type { MirrorEntry } from "../link/mirror.js";
import type { AppChangeKind, Composed, Need, ViewSource } from "../app-snapshot.js";
import { type Columns, columnsOf } from "../wire/parts.js";
import { ageAt } from "../sources/ages.js";
import { BorrowedRegion, CHECK_EVERY_MS } from "./borrowed-region.js";
import type { OwnRegion } from "./own-region.js";
import { carryOver } from "./carry-over.js";
import { combineRegions } from "./combine-regions.js";
import { allMissing, otherRegions, type OtherRegions } from "./other-regions.js";
import { ownRegionState, type OwnRegionState } from "./own-state.js";

export interface WorkerSourceOptions {
  readonly clock: Clock;
  readonly viewConfig: ViewConfig;
  readonly linkConfig: LinkConfig;
  /**
   * Opens a connection to a router. Its first requests decide whether it carries the other regions or the worker's own.
   */
  readonly connect: Connect<AnyPart>;
  readonly routers: () => readonly string[];
  /** The worker's own region, as its local replica has it. */
  readonly own: OwnRegion;
  readonly rules: EndpointRules;
  /** How long the other regions' machines are kept while no router reports on them. */
  readonly keepMs: number;
  readonly onUpdate?: () => void;
}

/** Nothing is missing if the question is only about the own region, or if the fleet has no other region. */
const NO_OTHERS: OtherRegions = { regions: [], missing: [], isWhole: true, expiresAtMs: Infinity };

export class WorkerSource implements ViewSource {
  /** The link to the routers. Its `mirror` caches each app's state (`part`) in the other regions. */
  readonly link: Link<FleetPart>;
  /** Reads the own region through a router while the replica is stale. */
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
        channel.send({ without: own.name }); // Asks the router to leave out this worker's region.
        return channel;
      },
      sizeOf: ({ regions }) => regions.reduce((sum, { instances }) => sum + instances.length, 0),
      // Keep an unreachable region's last known machines, even if a newly started router has never seen them.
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
   * Decides how lookups mark the own region while this worker is "cut off", which means that it reaches less than half
   * of that region. The result is added to the region's entry, so `{}` leaves it unmarked.
   */
  ownContact(hearsRouter: boolean): Pick<PlacedRegion, "contact" | "minority"> {
    const { own, clock } = this.#options;
    const routerSeesIntactRegion = this.borrowed.isCurrent;
    // Usually only this host's gossip port is blocked, and its proxies can still use the region's machines.
    const isOnlyGossipBlocked = routerSeesIntactRegion && own.reachesNoPeer?.() !== true;
    if (isOnlyGossipBlocked) return {};
    // If the routers say which hosts still run, the endpoint lists remain valid, and are only marked as a minority's.
    const routersListSurvivors = !routerSeesIntactRegion && own.hasRollCall?.() === true;
    if (routersListSurvivors) return AS_MINORITY;
    // If no router is reachable either, it is more likely that the worker is isolated than that the region is lost.
    if (!hearsRouter) return {};
    // `lost` makes clients prefer other regions.
    return clock.monotonicMs() >= this.#ownRegionLostAtMs ? { contact: "lost" } : {};
  }

  /** Explains why a worker that knows no router cannot answer for other regions. */
  get whyNoRouter(): string {
    return this.#options.own.isStandalone?.() === true
      ? "this worker is not in step with its peers, so it cannot answer for the whole fleet"
      : "no global agent is configured";
  }

  /** When a worker that is cut off starts to treat its own region as lost. Infinity while it is not cut off. */
  get #ownRegionLostAtMs(): number {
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
    if (entry?.part === undefined) return false;
    const { regions, names: otherSpellings } = entry.part;
    if (regions.length === 0 && otherSpellings === undefined) return false;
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
    const hearsRouter = others.liveAge !== undefined; // Only data that a router keeps updating has a `liveAge`.
    const local = this.own(app, need);
    const lostAtMs = hearsRouter ? this.#ownRegionLostAtMs : Infinity;
    const regions = this.#listRegions(local.here, others.regions, hearsRouter);
    return {
      placement: combineRegions(app, regions, { name: own.name, failure: local.failure }, others),
      isPending: local.isPending === true || others.isPending === true,
      hasPartialMap: others.isWhole !== true, // The app may run in regions that this worker does not know about.
      expectsNoOtherRegion: others.expectsNoOtherRegion,
      names: joinSpellings(own.spellingsOf(app), entry?.part?.names), // For DNS, which finds `Shop` under `shop`.
      expiresAtMs: snapshotExpiryMs(local, others, lostAtMs, nowMs),
      ageMs: snapshotAge(local, others, regions, nowMs),
    };
  }

  /**
   * The app's state in the worker's own region. A stale worker reads it through a router only if it subscribes to the
   * app.
   */
  own(app: string, need: Need): OwnRegionState {
    return ownRegionState(this.#options.own, this.borrowed, app, need);
  }

  close(): void {
    this.link.close();
    this.borrowed.close();
  }

  /** The regions that have the app, with the nearest first. `here` is the own region, if it is among them. */
  #listRegions(here: PlacedRegion | undefined, others: readonly PlacedRegion[], hearsRouter: boolean) {
    const contactFields = this.ownContact(hearsRouter);
    const unsorted = here === undefined ? [...others] : [{ ...here, ...contactFields }, ...others];
    const sorted = nearestFirst(unsorted, this.#options.own.name, (region) => this.regions.get(region));
    // A machine that moves between regions has a row in both for a while. Without a router, the absence of one of these
    // regions does not prove that the machine is gone, so the copy in the other stays listed.
    return hearsRouter ? sorted : sorted.map(withTrustedCopies);
  }

  #otherRegions(entry: Readonly<MirrorEntry<FleetPart>> | undefined, need: Need, nowMs: number): OtherRegions {
    const { own, routers } = this.#options;
    if (own.isWholeFleet?.() === true) return NO_OTHERS;
    if (entry === undefined || routers().length === 0)
      return { ...allMissing(this.whyNoRouter), expectsNoOtherRegion: routers().length === 0 };
    return otherRegions(this.link, entry, need, nowMs, this.#options);
  }

  #notifyAll(kind?: AppChangeKind): void {
    for (const app of this.#wanted) this.#notify(app, kind);
  }

  #notify(app: string, kind?: AppChangeKind): void {
    for (const listener of this.#listeners) listener(app, kind);
  }
}

/** When the view must compose the app again, even if no change is reported. */
function snapshotExpiryMs(local: OwnRegionState, others: OtherRegions, lostAtMs: number, nowMs: number): number {
  const nextCheckMs = local.isPending === true ? nowMs + CHECK_EVERY_MS : Infinity;
  const ownRegionLossMs = nowMs < lostAtMs ? lostAtMs : Infinity;
  return Math.min(others.expiresAtMs, nextCheckMs, ownRegionLossMs);
}

function snapshotAge(local: OwnRegionState, others: OtherRegions, regions: readonly PlacedRegion[], nowMs: number) {
  // An app that runs only in this region does not age with the link to the router.
  const runsOnlyHere = regions.length > 0 && others.regions.length === 0;
  const liveAges = [runsOnlyHere ? undefined : others.liveAge, local.liveAge].filter((it) => it !== undefined);
  return ageAt(regions, nowMs, liveAges);
}

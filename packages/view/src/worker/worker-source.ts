/**
 * Supplies the data for a worker's view, its in-memory cache of apps. The data comes from three places:
 *
 * - `options.own` is the worker's replica, which has the local region.
 * - `borrowed` has the local region as a router or a peer sends it, and stands in while the replica is stale.
 * - `link.mirror` caches what the routers have sent about all other regions.
 *
 * When any of them reports a change, the view is notified, and calls `compose` for a new snapshot of the app.
 */
import type { EndpointRules } from "@patina/endpoints";
import type { KnownRegions, Location, PlacedRegion } from "@patina/placement";
import type { AppChangeKind, SnapshotData, DetailLevel, ViewSource } from "../app-snapshot.ts";
import type { ViewConfig } from "../config.ts";
import type { Link } from "../link/link.ts";
import type { MirrorEntry } from "../link/mirror.ts";
import { unsettledIfUnknown } from "../sources/unsettled.ts";
import type { FleetPart, KnownPlace } from "../wire/messages.ts";
import { type Columns, columnsOf } from "../wire/parts.ts";
import { BorrowedRegion } from "./borrowed-region.ts";
import type { RegionPeers } from "./borrowing-link.ts";
import { createFleetLink, type FleetLinkOptions, hasOnlyLastKnownState } from "./fleet-link.ts";
import type { Handover } from "./handover.ts";
import { allMissing, otherRegions, type OtherRegions } from "./other-regions.ts";
import { type OutageLabels, OwnOutage } from "./own-outage.ts";
import { ownRegionState, type OwnRegionState } from "./own-state.ts";
import { workerSnapshot } from "./worker-snapshot.ts";

export interface WorkerSourceOptions extends FleetLinkOptions {
  readonly viewConfig: ViewConfig;
  readonly rules: EndpointRules;
  readonly peers?: RegionPeers;
  readonly handover?: Handover | undefined;
}

/** The empty but complete result, for a lookup of the local region only, or for a fleet with no other region. */
const NO_OTHER_REGIONS: OtherRegions = { regions: [], missing: [], isWhole: true, expiresAtMs: Infinity };

export class WorkerSource implements ViewSource {
  /** The connection to the routers. `link.mirror.get(app).part` is the app's cached state in the other regions. */
  readonly link: Link<FleetPart>;
  readonly borrowed: BorrowedRegion;
  readonly #options: WorkerSourceOptions;
  /** Decides what lookups say about the local region while most of its agents are unreachable. */
  readonly #outage: OwnOutage;
  readonly #listeners = new Set<(app: string | undefined, kind?: AppChangeKind) => void>();
  readonly #dropListeners = new Set<(app: string) => void>();
  readonly #subscribedApps = new Set<string>();
  readonly rules: EndpointRules;
  /** The columns that endpoints need. Routers send only these, unless a client wants whole rows. */
  readonly columns: Columns;
  /** Undefined until a router has listed the regions. */
  #regionsFromRouter: KnownRegions | undefined;
  readonly #onlyOwnRegion: Readonly<Record<"whole" | "partial", KnownRegions>>;

  constructor(options: WorkerSourceOptions) {
    const { handover, ...lasting } = options;
    const { own: replica } = lasting;
    this.#options = lasting;
    this.rules = options.rules;
    this.columns = columnsOf(options.rules);
    const whole = new Map([[replica.name, undefined]]);
    this.#onlyOwnRegion = { whole, partial: Object.assign(new Map(whole), { isPartial: true as const }) };
    this.link = createFleetLink(lasting, this.columns, (places) => this.setRegions(places));
    this.borrowed = new BorrowedRegion({ ...lasting, handover });
    this.#outage = new OwnOutage(replica, this.borrowed, lasting);
    this.borrowed.onChanged((app) => this.#notify(app));
    this.link.mirror.onChanged((app) => this.#notify(app));
    this.link.onStatusChange(() => this.#notifyAll());
    replica.onChanged((app, kind) => (app === undefined ? this.#notifyAll(kind) : this.#notify(app, kind)));
  }

  /**
   * Starts, changes or ends the subscription to an app, according to what clients need:
   *
   *   "own"         the local region only
   *   "endpoints"   all regions, with only the columns that endpoints need
   *   "rows"        all regions, with whole rows
   *   undefined     nothing any more
   */
  setSubscription(app: string, need: DetailLevel | undefined): void {
    // Every need includes the local region. `hold` makes `borrowed` fetch the app if the replica becomes stale.
    if (need === undefined) {
      if (this.#subscribedApps.delete(app)) this.borrowed.release(app);
    } else if (!this.#subscribedApps.has(app)) {
      this.#subscribedApps.add(app);
      this.borrowed.hold(app);
    }
    // Then start or end the subscription to the other regions.
    const needsOtherRegions = need === "endpoints" || need === "rows";
    if (needsOtherRegions) return this.link.subscribe(app, need === "rows");
    this.link.mirror.unsubscribe(app);
    for (const listener of this.#dropListeners) listener(app);
  }

  /** Builds the data for the app's snapshot from the local region and, if needed, the other regions. */
  compose(app: string, need: DetailLevel): SnapshotData {
    const { clock, own: replica } = this.#options;
    const needsOtherRegions = need !== "own";
    const fromRouter = needsOtherRegions ? this.link.mirror.get(app) : undefined;
    const nowMs = clock.monotonicMs();
    const others = needsOtherRegions ? this.#otherRegions(fromRouter, need, nowMs) : NO_OTHER_REGIONS;
    const local = this.ownRegionState(app, need);
    // `names` lists apps whose names differ only in case, for lookups that ignore it.
    const found = { app, local, others, remoteSpellings: fromRouter?.part?.names, isLocal: this.isLocal(app) };
    const data = workerSnapshot(found, { replica, outage: this.#outage, locations: this.regions }, nowMs);
    if (!needsOtherRegions) return data;
    return unsettledIfUnknown(data, this.link.interruptedAtMs(app) + this.#options.viewConfig.switchWaitMs, nowMs);
  }

  #otherRegions(
    fromRouter: Readonly<MirrorEntry<FleetPart>> | undefined,
    need: DetailLevel,
    nowMs: number,
  ): OtherRegions {
    const { routers } = this.#options;
    if (this.isWholeFleet) return NO_OTHER_REGIONS;
    // Without data from a router, all other regions are reported as missing.
    if (fromRouter === undefined || routers().length === 0)
      return { ...allMissing(this.whyNoRouter), expectsNoOtherRegion: routers().length === 0 };
    return otherRegions(this.link, fromRouter, need, nowMs, this.#options);
  }

  /**
   * Whether no other region exists. The fleet may have gained routers since this worker's replica became stale, so a
   * stale worker needs its lender to confirm that it is still standalone.
   */
  get isWholeFleet(): boolean {
    const { own: replica } = this.#options;
    return replica.isWholeFleet?.() === true || (this.borrowed.isLenderWholeFleet && replica.isStandalone?.() === true);
  }

  /**
   * The reason that lookups give for the missing regions if the worker knows no router. A standalone worker is
   * configured without routers, but rules out other regions (`isWholeFleet`) only once its peers have confirmed that.
   */
  get whyNoRouter(): string {
    return this.#options.own.isStandalone?.() === true
      ? "this worker is not in step with its peers, so it cannot answer for the whole fleet"
      : "no global agent is configured";
  }

  /**
   * The region's record decides whether an app is local. The routers' word counts too until the region has their rule,
   * and while the replica may lack a change, so that a new host or region never sends clients to another's database.
   */
  isLocal(app: string, isLocalAtRouters = this.link.mirror.get(app)?.part?.local === true): boolean {
    const { own: replica } = this.#options;
    if (replica.localApps?.()?.has(app) === true) return true;
    return isLocalAtRouters && (replica.hasRoutersLocalApps?.() !== true || replica.isCurrent?.() === false);
  }

  /** Returns the app's state in the local region, from the replica or from `borrowed`. */
  ownRegionState(app: string, need: DetailLevel): OwnRegionState {
    return ownRegionState(this.#options.own, this.borrowed, app, need);
  }

  /**
   * Returns the labels that lookups put on the local region, which are normally `{}`. A worker that reaches less than
   * half of its region may return `contact: "lost"`, for example, which makes clients prefer other regions.
   */
  ownOutageLabels(hearsRouter: boolean, here?: PlacedRegion): OutageLabels {
    return this.#outage.labels(hearsRouter, here);
  }

  /** In a standalone fleet, no other name can be a region. */
  get regions(): KnownRegions {
    const isStandalone = this.#options.own.isStandalone?.() === true;
    return this.#regionsFromRouter ?? this.#onlyOwnRegion[isStandalone ? "whole" : "partial"];
  }

  get hasMetRouter(): boolean {
    return this.#regionsFromRouter !== undefined;
  }

  /** Stores a router's list of the fleet's regions and their locations. */
  setRegions(places: readonly KnownPlace[]): void {
    const regions = new Map<string, Location | undefined>([[this.#options.own.name, undefined]]);
    for (const { region, location } of places) regions.set(region, location);
    // An empty list comes from a router that is still loading, and must not make the worker forget the known regions.
    if (places.length === 0) return;
    if (this.hasMetRouter && JSON.stringify([...regions]) === JSON.stringify([...this.regions])) return;
    this.#regionsFromRouter = regions;
    this.#notifyAll();
  }

  onChanged(listener: (app: string | undefined, kind?: AppChangeKind) => void): void {
    this.#listeners.add(listener);
  }

  /** The listener is called when the worker stops subscribing to an app in the other regions. */
  onDropped(listener: (app: string) => void): void {
    this.#dropListeners.add(listener);
  }

  /** Whether a router has reported the app in some other region. */
  isKnown(app: string): boolean {
    return (this.link.mirror.get(app)?.part?.regions.length ?? 0) > 0;
  }

  /** Whether the cache has only the app's last known state, which cannot be fetched again while no router responds. */
  isIrreplaceable(app: string): boolean {
    return hasOnlyLastKnownState(this.link, app, this.#options);
  }

  /** The number of cached machines. */
  get machines(): number {
    return this.link.mirror.machines + this.borrowed.machines;
  }

  close(): void {
    this.link.close();
    this.borrowed.close();
  }

  #notifyAll(kind?: AppChangeKind): void {
    for (const app of this.#subscribedApps) this.#notify(app, kind);
  }

  #notify(app: string, kind?: AppChangeKind): void {
    for (const listener of this.#listeners) listener(app, kind);
  }
}

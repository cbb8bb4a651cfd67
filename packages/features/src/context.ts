/**
 * Defines the contexts that an agent passes to its optional features, such as DNS or the Consul API, when it starts
 * them. Every agent provides `AgentContext`. Workers and routers both provide `RegionalContext`, which adds app
 * lookups, and only routers provide `GlobalContext`. A feature declares the smallest context that it needs, so that it
 * can run in as many tiers as possible.
 */
import type { PatinaClient } from "@patina/api";
import type { Answer, Api } from "@patina/contract";
import type { Daemon } from "@patina/daemon";
import type { EndpointRules } from "@patina/endpoints";
import type { WorkerTraffic } from "@patina/health";
import type { MemoryIndex } from "@patina/router";
import type { Catalog, View } from "@patina/view";
import type { Hono } from "hono";

export interface AgentContext {
  readonly daemon: Daemon;
  /** Routes added here become part of the agent's API. Use `serve` to add a route from its declaration. */
  readonly routes: Hono;
}

export interface RegionalContext extends AgentContext {
  readonly endpointRules: EndpointRules;
  /** Looks up any app in the fleet, and subscribes to it on the first lookup. */
  readonly view: View;
  /** The worker's region. Undefined on a router. */
  readonly ownRegion?: string;
  readonly ownLists?: OwnLists;
  /** Returns the apps that have no healthy machine. Only the region's coordinator has this list. */
  readonly knownUnhealthyApps?: () => Answer<Api["listHurtApps"]> | undefined;
  /** On a worker, returns the routers' URLs in order of preference. */
  readonly routers?: () => readonly string[];
  /** On a worker, says how its lookups treat a worker of the region. */
  readonly workerTraffic?: (worker: string) => WorkerTraffic;
  /** On a worker, the information needed to respond for the whole fleet if there are no routers. */
  readonly standalone?: StandaloneRegion;
  /**
   * Returns the catalog: an in-memory list of all machines in the fleet (on a router) or in the region (on a worker).
   * The first call subscribes to them.
   */
  readonly followCatalog: () => FollowedCatalog;
  /** Whether an operator has turned this function off with `patina switch`. Only routers have switches. */
  readonly isSwitchedOff: (name: string) => boolean;
  /** On a router, reports that a proxy gets no list of a local app, because its region is unknown. */
  readonly onCallerUnknown?: (app: string, protocol: "xDS" | "the Consul API") => void;
  readonly onSwitched?: (listener: () => void) => void;
}

/** The state of a worker's endpoint lists for its own region. */
export interface OwnLists {
  /** Whether the replica may lack changes, and the worker cannot borrow current lists either. */
  readonly areOutdated: () => boolean;
  /** Calls the listener when the replica falls behind or catches up. The start of borrowing is not announced. */
  readonly onChanged: (listener: () => void) => void;
}

export interface StandaloneRegion {
  /** Whether the operator has declared the region standalone. This ends when the worker learns of routers. */
  readonly isStandalone: () => boolean;
  /**
   * Whether the other workers agree that the region is standalone, and this worker's replica is current. Only then is a
   * response complete.
   */
  readonly isWholeFleet: () => boolean;
  /** Returns the class (`serving` or `standby`) of each app that clients can look up. */
  readonly appClasses: () => Promise<ReadonlyMap<string, string>>;
  readonly location: { readonly lat: number; readonly lon: number } | undefined;
}

export interface FollowedCatalog {
  readonly catalog: Catalog;
  readonly source: CatalogSource;
  /**
   * Lets the first requests wait for the catalog, which finishes loading a moment after the agent is ready. A request
   * that needs only a part of the catalog stops waiting once `hasEnough` returns true.
   */
  readonly untilLoaded: (hasEnough?: () => boolean) => Promise<void>;
}

export interface CatalogSource {
  /** Lists the regions, nearest first. */
  readonly regions: () => readonly string[];
  /** Whether the index lists the app in this region. */
  readonly mayHave: (region: string, app: string) => boolean;
  /**
   * On a worker, records that a client has requested the app. Returns a promise to await if the worker's replica is
   * stale, and the app is being fetched from a router or a peer instead.
   */
  readonly follow?: (app: string) => Promise<unknown> | undefined;
  /**
   * On a worker, keeps the app borrowed whenever the replica is stale, until the returned function is called. A request
   * that waits for changes needs this, because the effect of `follow` can expire before the wait ends.
   */
  readonly hold?: (app: string) => () => void;
}

export interface GlobalContext extends RegionalContext {
  /** The router's in-memory map of which regions run each app (its routing information base). */
  readonly memoryIndex: MemoryIndex;
  /** Lists the regions, nearest first. */
  readonly regions: () => readonly string[];
  readonly agents: RegionRequests;
  /** After startup, loading the index into the map takes a while. Until then, `assertLoaded` throws `not-ready`. */
  readonly index: { readonly isLoaded: boolean; assertLoaded(): void };
}

/** Lets a router send API requests to a region's agents. */
export interface RegionRequests {
  /** Whether this router has lost contact with the region, and therefore directs its traffic elsewhere. */
  isLost(region: string): boolean;
  /**
   * Sends a request to an agent of the region. Tries further agents after an error, or if `isWhole` finds the response
   * incomplete. Throws the last error if no agent responds.
   */
  ask<T>(region: string, request: (client: PatinaClient) => Promise<T>, isWhole?: (answer: T) => boolean): Promise<T>;
}

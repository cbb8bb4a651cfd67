/** What a tier offers to its features. A feature that asks for less can run in more tiers. */
import type { PatinaClient } from "@patina/api";
import type { Answer, Api } from "@patina/contract";
import type { Daemon } from "@patina/daemon";
import type { EndpointRules } from "@patina/endpoints";
import type { Rib } from "@patina/placement";
import type { Catalog, View } from "@patina/view";
import type { Hono } from "hono";

export interface AgentContext {
  readonly daemon: Daemon;
  /** Becomes a part of the API. `serve` adds a route by its declaration. */
  readonly routes: Hono;
}

export interface RegionalContext extends AgentContext {
  readonly endpointRules: EndpointRules;
  /** Any app of the fleet, from the first question on. */
  readonly view: View;
  /** Only a worker has one. */
  readonly ownRegion?: string;
  /** At the worker that is in charge of its region: the apps that have no passing machine. */
  readonly knownHurt?: () => Answer<Api["listHurtApps"]> | undefined;
  /** At a worker, the URLs of the routers, the best first. */
  readonly routers?: () => readonly string[];
  /** At a worker: what it needs to answer for a fleet without routers. */
  readonly standalone?: StandaloneRegion;
  /** All machines of the fleet at a router, and of its region at a worker. The first call begins to follow them. */
  readonly followCatalog: () => FollowedCatalog;
  /** Whether an operator has used `patina switch` on this name. Only routers have switches. */
  readonly isSwitchedOff: (name: string) => boolean;
  readonly onSwitched?: (listener: () => void) => void;
}

export interface StandaloneRegion {
  /** Whether the operator has declared the region standalone. This ends when the worker learns of routers. */
  readonly isStandalone: () => boolean;
  /** Whether its peers confirm that, and this worker's copy is current. Only then is an answer complete. */
  readonly isWholeFleet: () => boolean;
  /** The class of each app that callers can ask for. */
  readonly appClasses: () => Promise<ReadonlyMap<string, string>>;
  readonly location: { readonly lat: number; readonly lon: number } | undefined;
}

export interface FollowedCatalog {
  readonly catalog: Catalog;
  readonly source: CatalogSource;
  /** Lets the first requests wait for the catalog, since an agent is ready a moment before it has listed its machines. */
  readonly untilLoaded: () => Promise<void>;
}

export interface CatalogSource {
  /** The nearest first. */
  readonly regions: () => readonly string[];
  /** Whether the index lists the app in this region. */
  readonly mayHave: (region: string, app: string) => boolean;
  /** At a worker: notes that a caller has named the app. Returns a promise while the worker is stale, and a router is about to tell it. */
  readonly follow?: (app: string) => Promise<unknown> | undefined;
}

export interface GlobalContext extends RegionalContext {
  readonly rib: Rib;
  /** The nearest first. */
  readonly regions: () => readonly string[];
  readonly agents: RegionRequests;
  /** After a start, the map lacks rows of the index for a while. `assertLoaded` then throws `not-ready`. */
  readonly index: { readonly isLoaded: boolean; assertLoaded(): void };
}

export interface RegionRequests {
  /** Whether this router sends the region's traffic elsewhere. */
  isLost(region: string): boolean;
  /** Tries further agents after an error, or after an answer that is not `isWhole`. Throws the last error if none answers. */
  ask<T>(region: string, request: (client: PatinaClient) => Promise<T>, isWhole?: (answer: T) => boolean): Promise<T>;
}

/** What a tier offers to its features. A feature that asks for less can run in more tiers. */
import type { PatinaClient } from "@patina/api";
import type { Daemon } from "@patina/daemon";
import type { EndpointRules } from "@patina/endpoints";
import type { Placement, ResolveOptions, Rib } from "@patina/router";
import type { Hono } from "hono";
import type { FollowedCatalog } from "./followed-catalog.js";

export interface AgentContext {
  readonly daemon: Daemon;
  /** Becomes a part of the API. Each route needs an entry in the feature's `operations`. */
  readonly routes: Hono;
}

export interface RegionalContext extends AgentContext {
  readonly endpointRules: EndpointRules;
  /** All machines that this agent answers for. The first call begins to follow them. */
  readonly followCatalog: () => Promise<FollowedCatalog>;
}

export interface GlobalContext extends RegionalContext {
  readonly rib: Rib;
  /** The nearest first. */
  readonly regions: () => readonly string[];
  readonly agents: RegionRequests;
  readonly resolve: (app: string, options: ResolveOptions) => Promise<Placement>;
  /** Whether an operator has used `patina switches` on this name. */
  readonly isSwitchedOff: (name: string) => boolean;
}

export interface RegionRequests {
  /** Tries further agents after an error, or after an answer that is not `isWhole`. Throws the last error if none answers. */
  ask<T>(region: string, request: (client: PatinaClient) => Promise<T>, isWhole?: (answer: T) => boolean): Promise<T>;
}

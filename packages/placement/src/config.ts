/** The settings with which a router finds an app's machines. */
import { assert } from "@patina/base";
import { defaultEndpointRules, type EndpointRules } from "@patina/endpoints";

export interface RouterConfig {
  /**
   * A region is fresh if its last heartbeat is at most this old, which is three heartbeat intervals. If the index does
   * not list an app for a fresh region, the app really is absent there.
   */
  readonly freshMs: number;
  /** A region with an older heartbeat is reported as expired. Its machines are still served. */
  readonly staleMs: number;
  /**
   * A heartbeat dated further ahead than this comes from a wrong clock. The time by which it is ahead counts as its
   * age.
   */
  readonly clockSkewMaxMs: number;
  /**
   * The most regions to ask among those that the index lists for the app. The rest are described from the index alone.
   */
  readonly candidatesMax: number;
  /** The most regions to ask although the index does not list them for the app. The rest are reported as missing. */
  readonly probesMax: number;
  /** The most regions with an unreliable index that the router searches for its subscribed apps at a time. */
  readonly searchedRegionsMax: number;
  /** The most apps that one region is searched for. */
  readonly searchedAppsMax: number;
  /** The most subscriptions that all searches together begin per second, because a lagging region may be overloaded. */
  readonly searchesPerSecond: number;
  /** How long a search outlasts its reason, so that a region that lags again and again is searched only once. */
  readonly searchKeepMs: number;
  /** The most machines returned per region. The response says how many were left out. */
  readonly instancesMax: number;
  /** How long an unreachable region's last known machines are kept. This is longer than most outages of a link. */
  readonly silentKeepMs: number;
  /** Which machines are endpoints. */
  readonly endpointRules: EndpointRules;
}

export const defaultRouterConfig: RouterConfig = {
  freshMs: 15_000,
  staleMs: 600_000,
  clockSkewMaxMs: 60_000,
  candidatesMax: 256,
  probesMax: 3,
  searchedRegionsMax: 8,
  searchedAppsMax: 20_000,
  searchesPerSecond: 2000,
  searchKeepMs: 120_000,
  instancesMax: 1_000,
  silentKeepMs: 600_000,
  endpointRules: defaultEndpointRules,
};

/** Small limits, so that tests reach them often. */
export const testRouterConfig: RouterConfig = {
  freshMs: 100,
  staleMs: 1_000,
  clockSkewMaxMs: 500,
  candidatesMax: 2,
  probesMax: 1,
  searchedRegionsMax: 1,
  searchedAppsMax: 4,
  searchesPerSecond: 8,
  searchKeepMs: 1_000,
  instancesMax: 2,
  silentKeepMs: 1_000,
  endpointRules: defaultEndpointRules,
};

export function checkRouterConfig(config: RouterConfig): void {
  assert(config.freshMs <= config.staleMs, "fresh comes before stale");
  assert(config.candidatesMax >= 1 && config.probesMax >= 0 && config.instancesMax >= 1, "limits are positive");
}

export const REGION_NAME = /^[a-z0-9][a-z0-9-]{0,62}$/;

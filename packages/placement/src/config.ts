/** Limits of age, effort and size for one resolution. */
import { assert } from "@patina/base";
import { defaultEndpointRules, type EndpointRules } from "@patina/endpoints";

export interface RouterConfig {
  /**
   * Three heartbeats. A region heard from within this time is fresh: an app missing from its part of the map is really absent.
   */
  readonly freshMs: number;
  /**
   * An older region is expired: still served, but ranked last. The time is long, since ranking a good region last costs more
   * than keeping a lost one.
   */
  readonly staleMs: number;
  /** A heartbeat dated further ahead than this counts as this old, since its clock is wrong. */
  readonly clockSkewMaxMs: number;
  /** Indexed regions to ask. For the rest the index answers. */
  readonly candidatesMax: number;
  /** Regions to ask without a route in the index. The rest is reported as missing. */
  readonly probesMax: number;
  /** Instances per region. The rest is cut, with a note. */
  readonly instancesMax: number;
  /** How long a silent region keeps its last known machines. Longer than most outages of a link. */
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
  instancesMax: 2,
  silentKeepMs: 1_000,
  endpointRules: defaultEndpointRules,
};

export function checkRouterConfig(config: RouterConfig): void {
  assert(config.freshMs <= config.staleMs, "fresh comes before stale");
  assert(config.candidatesMax >= 1 && config.probesMax >= 0 && config.instancesMax >= 1, "limits are positive");
}

/** The production settings of links and views, with shorter times to match the publishers', and with limits that a run reaches. */
import { defaultLinkConfig, defaultViewConfig, type LinkConfig, routerLinkConfig, type ViewConfig } from "@patina/view";

export const TIER_LINK_CONFIG: LinkConfig = {
  ...defaultLinkConfig,
  askTimeoutMs: 400,
  closeAfterMs: 4000,
  redialMaxMs: 1000,
  resumingMax: 3,
};
export const TIER_ROUTER_LINK_CONFIG: LinkConfig = {
  ...routerLinkConfig,
  closeAfterMs: 4000,
  redialMaxMs: 1000,
  resumingMax: 3,
};
export const TIER_VIEW_CONFIG: ViewConfig = {
  ...defaultViewConfig,
  appsMax: 14,
  unknownNamesMax: 3,
  idleMs: 6000,
  unknownIdleMs: 2000,
  borrowAfterMs: 2000,
  borrowedKeepMs: 5000,
};

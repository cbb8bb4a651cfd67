/**
 * Lists the optional features that a router includes, such as DNS and the dashboard. `config.ts` adds the settings of
 * every feature exported here, and `global-tier.ts` starts them. No other file of this tier refers to a feature by
 * name.
 */
export { consul } from "@patina/features/consul";
export { corrosion } from "@patina/features/corrosion";
export { dns } from "@patina/features/dns";
export { globalHistory } from "@patina/features/history";
export { globalOverview } from "@patina/features/overview";
export { globalPage } from "@patina/features/page";
export { postgres } from "@patina/features/postgres";
export { prometheus } from "@patina/features/prometheus";
export { xds } from "@patina/features/xds";

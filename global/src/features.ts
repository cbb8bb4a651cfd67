/** The features of a global agent. No other file of this tier names them. */
export { consul } from "@patina/features/consul";
export { corrosion } from "@patina/features/corrosion";
export { dns } from "@patina/features/dns";
export { globalHistory } from "@patina/features/history";
export { globalOverview } from "@patina/features/overview";
export { globalPage } from "@patina/features/page";
export { postgres } from "@patina/features/postgres";
export { prometheus } from "@patina/features/prometheus";
export { xds } from "@patina/features/xds";

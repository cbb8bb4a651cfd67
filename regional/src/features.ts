/** The features of a regional agent. No other file of this tier names them. */
export { consul } from "@patina/features/consul";
export { corrosion } from "@patina/features/corrosion";
export { dns } from "@patina/features/dns";
export { enrolment } from "@patina/features/enrolment";
export { regionalHistory } from "@patina/features/history";
export { regionalOverview } from "@patina/features/overview";
export { regionalPage } from "@patina/features/page";
export { postgres } from "@patina/features/postgres";
export { prometheus } from "@patina/features/prometheus";
export { xds } from "@patina/features/xds";

/** Every interface through which clients find an app. The observer asks each one that is listed here. */
import { askDns } from "./dns-probe.js";
import { askConsul, askEndpoints, askPlacement, askPrometheus, askWatch } from "./http-probes.js";
import type { Probe } from "./probe.js";

export const PROBES = {
  placement: { atWorkers: "fleet", lists: "address", open: askPlacement },
  endpoints: { atWorkers: "fleet", lists: "address", open: askEndpoints },
  watch: { atWorkers: "fleet", lists: "address", open: askWatch },
  dns: { atWorkers: "fleet", lists: "ip", open: askDns },
  consul: { atWorkers: "region", lists: "address", open: askConsul },
  prometheus: { atWorkers: "region", lists: "address", open: askPrometheus },
} as const satisfies Record<string, Probe>;

export type Interface = keyof typeof PROBES;

export const INTERFACES = Object.keys(PROBES) as readonly Interface[];

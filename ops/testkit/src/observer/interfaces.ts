/** Every interface through which clients find an app. The observer asks each one that is listed here. */
import { askDns } from "./dns-probe.js";
import { askConsul, askPlacement, askPrometheus, askWatch } from "./http-probes.js";
import type { Probe } from "./probe.js";

export const PROBES = {
  placement: { atWorkers: "fleet", lists: "address", open: askPlacement },
  watch: { atWorkers: "not served", lists: "address", open: askWatch },
  dns: { atWorkers: "not served", lists: "ip", open: askDns },
  consul: { atWorkers: "region", lists: "address", open: askConsul },
  prometheus: { atWorkers: "region", lists: "address", open: askPrometheus },
} as const satisfies Record<string, Probe>;

export type Interface = keyof typeof PROBES;

export const INTERFACES = Object.keys(PROBES) as readonly Interface[];

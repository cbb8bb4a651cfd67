/** Every interface through which clients find an app. */
import { askDns, askDnsForNearest } from "./dns-probe.js";
import {
  askConsul,
  askEndpoints,
  askPlacement,
  askPlacementEverywhere,
  askPrometheus,
  askWatch,
} from "./http-probes.js";
import type { Probe } from "./probe.js";

export const PROBES = {
  placement: { atWorkers: "fleet", lists: "address", open: askPlacement },
  everywhere: { atWorkers: "fleet", lists: "address", open: askPlacementEverywhere },
  endpoints: { atWorkers: "fleet", lists: "address", open: askEndpoints },
  watch: { atWorkers: "fleet", lists: "address", open: askWatch },
  dns: { atWorkers: "fleet", lists: "ip", open: askDns },
  "dns-nearest": { atWorkers: "fleet", lists: "ip", open: askDnsForNearest },
  consul: { atWorkers: "region", lists: "address", open: askConsul },
  prometheus: { atWorkers: "region", lists: "address", open: askPrometheus },
} as const satisfies Record<string, Probe>;

export type Interface = keyof typeof PROBES;

/** What the observer asks unless it is told otherwise: every interface, with default parameters. */
export const INTERFACES = Object.keys(PROBES).filter((name) => name !== "everywhere") as readonly Interface[];

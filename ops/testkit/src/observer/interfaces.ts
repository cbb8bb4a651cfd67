/** Every interface through which clients find an app. */
import { askDns, askDnsForNearest, askSrv } from "./dns-probe.ts";
import {
  askConsul,
  askEndpoints,
  askPlacement,
  askPlacementEverywhere,
  askPrometheus,
  askWatch,
} from "./http-probes.ts";
import type { Probe } from "./probe.ts";
import { askXds } from "./xds-probe.ts";

export const PROBES = {
  placement: { atWorkers: "fleet", lists: "address", open: askPlacement },
  everywhere: { atWorkers: "fleet", lists: "address", open: askPlacementEverywhere },
  endpoints: { atWorkers: "fleet", lists: "address", open: askEndpoints },
  watch: { atWorkers: "fleet", lists: "address", open: askWatch },
  dns: { atWorkers: "fleet", lists: "ip", open: askDns },
  "dns-nearest": { atWorkers: "fleet", lists: "ip", open: askDnsForNearest },
  srv: { atWorkers: "fleet", lists: "ip", open: askSrv },
  xds: { atWorkers: "fleet", lists: "ip", open: askXds },
  consul: { atWorkers: "region", lists: "address", open: askConsul },
  prometheus: { atWorkers: "region", lists: "address", open: askPrometheus },
} as const satisfies Record<string, Probe>;

export type Interface = keyof typeof PROBES;

/** Other forms of an interface that is asked anyway, and a listener that a test has to turn on. */
const ON_REQUEST = ["everywhere", "srv", "xds"];

/** What the observer asks unless it is told otherwise. */
export const INTERFACES = Object.keys(PROBES).filter((name) => !ON_REQUEST.includes(name)) as readonly Interface[];

/** An agent on its machine, installed from an example configuration and a unit. */
import { writeFileSync } from "node:fs";
import { PatinaClient } from "@patina/api";
import { configureExample } from "./example-config.js";
import type { Host } from "./host.js";
import { hostNames } from "./plan.js";
import { Service } from "./service.js";

export interface Agent {
  /** Its name in the fleet file. */
  readonly name: string;
  readonly host: Host;
  readonly service: Service;
  readonly client: PatinaClient;
  /** Its data directory on the machine. */
  readonly nodeDir: string;
}

const LOCATIONS: Readonly<Record<string, unknown>> = {
  iad: { lat: 38.95, lon: -77.45 },
  fra: { lat: 50.03, lon: 8.57 },
};

/** Writes the configuration of an agent, whose certificate is on the machine already. */
export function install(host: Host, cluster: string): Agent {
  const isGlobal = cluster === "global";
  const text = isGlobal
    ? configureExample("global", cluster, globalChanges(host))
    : configureExample("regional", cluster, regionalChanges(host, cluster));
  writeFileSync(host.path(`/etc/patina/${cluster}.toml`), text);
  return {
    name: host.name.replace(".internal", ""),
    host,
    service: new Service(host, isGlobal ? "patina-global" : "patina-regional@", cluster),
    client: new PatinaClient(apiOf(host.name)),
    nodeDir: `/var/lib/patina/${cluster}/node`,
  };
}

function regionalChanges(host: Host, region: string): Record<string, unknown> {
  return {
    worker: host.name.split(".", 1)[0],
    location: LOCATIONS[region],
    "cluster.name": region,
    "gossip.advertise": gossipOf(host.name),
    "gossip.seeds": hostNames(region).map(gossipOf),
    "api.advertise": apiOf(host.name),
    "global.apis": hostNames("global").map(apiOf),
    "checkpoint.store": undefined, // Every machine mounts the shared volume there.
  };
}

function globalChanges(host: Host): Record<string, unknown> {
  return {
    "gossip.advertise": gossipOf(host.name),
    "gossip.seeds": hostNames("global").map(gossipOf),
    "api.advertise": apiOf(host.name),
    "dns.domain": undefined,
    "checkpoint.store": undefined,
  };
}

function gossipOf(name: string): string {
  return `${name}:7946`;
}

function apiOf(name: string): string {
  return `https://${name}:8080`;
}

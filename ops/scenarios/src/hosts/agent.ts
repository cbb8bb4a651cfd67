/** An agent on its machine, installed from an example configuration and a unit. */
import { readFileSync, writeFileSync } from "node:fs";
import { PatinaClient } from "@patina/api";
import { must } from "@patina/base";
import { CHECKOUT, type CommandLine, Service } from "@patina/testkit";
import { configureExample } from "./example-config.js";
import type { Host } from "./host.js";
import { hostNames } from "./plan.js";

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
    service: new Service({ name: host.name, command: commandOf(host, cluster), log: host.path("journal") }),
    client: new PatinaClient(apiOf(host.name)),
    nodeDir: `/var/lib/patina/${cluster}/node`,
  };
}

/** The command of the cluster's unit in `infra/systemd`, on this host. */
function commandOf(host: Host, cluster: string): CommandLine {
  const unit = readFileSync(
    `${CHECKOUT}/infra/systemd/patina-${cluster === "global" ? "global" : "regional@"}.service`,
    "utf8",
  );
  const words = must(/^ExecStart=(.*)$/m.exec(unit)?.[1], "a command in the unit").split(" ");
  return host.command(
    ...words.map((word) =>
      word.replace("%i", cluster).replace("/usr/bin/node", process.execPath).replace("/opt/patina", CHECKOUT),
    ),
  );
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

/**
 * Writes the configuration of the local fleet that `patina dev` and `patina tour` run: an `agent.toml` for each agent,
 * and the `fleet.json` through which other commands find the agents. The `Layout` has already assigned the directories
 * and ports.
 */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { must } from "@patina/base";
import { featureSections, memberPathsIn } from "@patina/provisioning";
import { makeDirectoryDurably, writeDurably } from "@patina/system";
import { stringify } from "smol-toml";
import type { FleetShape, Layout, PlacedAgent } from "./layout.ts";

const DNS_DOMAIN = "patina.internal";
const LOCATIONS: Readonly<Record<string, object>> = {
  iad: { lat: 38.9, lon: -77.5 },
  fra: { lat: 50, lon: 8.6 },
  syd: { lat: -33.9, lon: 151.2 },
};

/** `fleet.json` is written last, so its existence shows that the layout is complete. */
export function writeLayout(layout: Layout, shape: FleetShape): void {
  for (const agent of layout.agents) {
    makeDirectoryDurably(join(agent.node_dir, ".."));
    const base = baseSettings(agent, layout, shape);
    const integrations = shape.hasIntegrations === true ? featureSections(agent.role, integrationsOf(agent)) : {};
    const tier = agent.role === "regional" ? workerSettings(agent, layout, shape) : routerSettings(agent, layout);
    writeDurably(agent.config, stringify({ ...base, ...integrations, ...tier }));
  }
  writeDurably(join(layout.dir, "fleet.json"), `${JSON.stringify(layout.fleet, undefined, 2)}\n`);
}

function baseSettings(agent: PlacedAgent, { agents, fleet, routersDir }: Layout, shape: FleetShape): object {
  const peers = agents.filter(({ cluster }) => cluster === agent.cluster);
  const { keyring, ...tls } = memberPathsIn(agent.tls_dir);
  const api: Record<string, string> = {
    address: agent.api.replace("http://", ""),
    access: "enforce",
    anonymous: "operate", // Only this host reaches the agents.
  };
  if (agent.role === "regional") api["authorities"] = routersDir; // Workers need the routers' CA to authenticate them.
  const checkpoint: Record<string, string> = { store: must(fleet.checkpoints, "a checkpoint store") };
  if (shape.checkpointSchedule !== undefined) checkpoint["schedule"] = shape.checkpointSchedule;
  if (fleet.checkpoint_key_file !== undefined) checkpoint["key_file"] = fleet.checkpoint_key_file;
  return {
    node_dir: agent.node_dir,
    worker: agent.name,
    cluster: { name: agent.cluster },
    gossip: { address: agent.gossip, seeds: peers.map(({ gossip }) => gossip), keyring, tls },
    api,
    checkpoint,
    query: { readers: 1 },
  };
}

function integrationsOf({ role, cluster, dns, consul }: PlacedAgent): object {
  if (role === "global") return { ui: { enabled: true }, prometheus: { discovery: true }, consul: { address: consul } };
  const listeners = dns === undefined ? {} : { dns: { address: dns, domain: DNS_DOMAIN }, consul: { address: consul } };
  return { history: { enabled: true }, location: LOCATIONS[cluster], ...listeners };
}

function workerSettings(agent: PlacedAgent, { fleet }: Layout, { holdDownMs }: FleetShape): object {
  const settings: Record<string, unknown> = { global: { apis: fleet.global.map(({ api }) => api) } };
  if (hasOwners(agent)) settings["machine_owners"] = true;
  if (holdDownMs !== undefined) settings["summary"] = { hold_down_ms: holdDownMs };
  return settings;
}

/**
 * Whether to enable row ownership. A data directory from the first release has none, and stays that way so that clients
 * written for it keep working.
 */
function hasOwners({ config, node_dir: nodeDir }: PlacedAgent): boolean {
  return !existsSync(nodeDir) || (existsSync(config) && readFileSync(config, "utf8").includes("machine_owners"));
}

function routerSettings(agent: PlacedAgent, layout: Layout): object {
  return {
    borders: { authorities: layout.bordersDir }, // The CAs of the regions that may publish their apps.
    ...featureSections("global", { dns: { address: must(agent.dns, "an address"), domain: DNS_DOMAIN } }),
  };
}

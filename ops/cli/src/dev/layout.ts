/**
 * Lays out the local fleet that `patina dev` and `patina tour` run. From a `FleetShape`, which says how many regions
 * and agents there are, it assigns each agent its directories and ports, and writes the configuration files.
 * `LocalFleet` then starts the processes.
 */
import { existsSync, readFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { must } from "@patina/base";
import type { Fleet, FleetAgent } from "@patina/operator";
import { featureSections, memberPathsIn } from "@patina/provisioning";
import { makeDirectoryDurably, writeDurably } from "@patina/system";
import { stringify } from "smol-toml";

export interface FleetShape {
  readonly dir: string;
  readonly regions: readonly string[];
  readonly agentsPerRegion: number;
  readonly globalAgents: number;
  /**
   * The first port. Each agent takes two, then the control API one. Then each global agent and each worker of the first region
   * takes one for DNS and one for Consul.
   */
  readonly basePort: number;
  /** How long an app must be gone from a region before it is removed from the index. */
  readonly holdDownMs: number | undefined;
  /** How often agents check whether a checkpoint is due. If this is unset, the agents use their default. */
  readonly checkpointSchedule?: string;
  /** The URL of the object store. Default: a directory beside those of the agents. */
  readonly checkpoints?: string | undefined;
  /** The key file, if the store is signed or encrypted. */
  readonly checkpointKeyFile?: string | undefined;
  /**
   * Enables the dashboard, history, the first region's DNS, and discovery for Prometheus and Consul clients. Also gives
   * the sample regions their coordinates.
   */
  readonly hasIntegrations?: boolean;
}

export const DEFAULT_SHAPE = {
  regions: ["iad", "fra", "syd"],
  agentsPerRegion: 3,
  globalAgents: 3,
  basePort: 7100,
} as const;

export interface PlacedAgent extends FleetAgent {
  readonly role: "regional" | "global";
  readonly cluster: string;
  readonly gossip: string;
  readonly node_dir: string;
  readonly tls_dir: string;
  readonly config: string;
  readonly log: string;
  /** The address at which the agent can answer DNS queries. */
  readonly dns?: string;
  /** The address at which the agent can answer Consul's clients. */
  readonly consul?: string;
}

export interface Layout {
  readonly dir: string;
  /** The directory in which the routers find the regions' CA certificates. */
  readonly bordersDir: string;
  /** The directory in which the workers find the global tier's CA certificate. */
  readonly routersDir: string;
  readonly agents: readonly PlacedAgent[];
  readonly controlPort: number;
  readonly fleet: Fleet;
}

const HOST = "127.0.0.1";
const DNS_DOMAIN = "patina.internal";
const LOCATIONS: Readonly<Record<string, object>> = {
  iad: { lat: 38.9, lon: -77.5 },
  fra: { lat: 50, lon: 8.6 },
  syd: { lat: -33.9, lon: 151.2 },
};

export function layoutOf(shape: FleetShape): Layout {
  const dir = resolve(shape.dir);
  let port = shape.basePort;
  const place = (role: PlacedAgent["role"], cluster: string, count: number): PlacedAgent[] =>
    Array.from({ length: count }, (_, i) => {
      const home = join(dir, cluster, String(i + 1));
      const gossip = `${HOST}:${port++}`;
      return {
        role,
        cluster,
        name: `${cluster}-${i + 1}`,
        gossip,
        api: `http://${HOST}:${port++}`,
        node_dir: join(home, "node"),
        tls_dir: join(home, "tls"),
        config: join(home, "agent.toml"),
        log: join(home, "agent.log"),
      };
    });
  const global = place("global", "global", shape.globalAgents);
  const regions = shape.regions.map((region) => [region, place("regional", region, shape.agentsPerRegion)] as const);
  const controlPort = port++;
  const fleet: Fleet = {
    control: `http://${HOST}:${controlPort}`,
    checkpoints: shape.checkpoints ?? pathToFileURL(join(dir, "checkpoints")).href,
    ...(shape.checkpointKeyFile === undefined ? {} : { checkpoint_key_file: resolve(shape.checkpointKeyFile) }),
    regions: Object.fromEntries(regions),
    global,
  };
  // Two passes keep a cluster's DNS ports consecutive, and likewise its Consul ports.
  const withListeners = (placed: readonly PlacedAgent[]): PlacedAgent[] =>
    placed
      .map((agent) => ({ ...agent, dns: `${HOST}:${port++}` }))
      .map((agent) => ({ ...agent, consul: `${HOST}:${port++}` }));
  const agents = [
    ...withListeners(global),
    ...regions.flatMap(([, placed], at) => (at === 0 ? withListeners(placed) : placed)),
  ];
  return {
    dir,
    bordersDir: join(dir, "global", "regions"),
    routersDir: join(dir, "routers"),
    agents,
    controlPort,
    fleet,
  };
}

/**
 * Whether to enable row ownership. A data directory from the first release has none, and stays that way so that clients
 * written for it keep working.
 */
function hasOwners({ config, node_dir: nodeDir }: PlacedAgent): boolean {
  return !existsSync(nodeDir) || (existsSync(config) && readFileSync(config, "utf8").includes("machine_owners"));
}

function integrationsOf({ role, cluster, dns, consul }: PlacedAgent): object {
  if (role === "global") return { ui: { enabled: true }, prometheus: { discovery: true }, consul: { address: consul } };
  const listeners = dns === undefined ? {} : { dns: { address: dns, domain: DNS_DOMAIN }, consul: { address: consul } };
  return { history: { enabled: true }, location: LOCATIONS[cluster], ...listeners };
}

/**
 * Writes each agent's configuration. `fleet.json` is written last, so its existence shows that the layout is complete.
 */
export function writeLayout(
  layout: Layout,
  { holdDownMs, checkpointSchedule: schedule, hasIntegrations }: FleetShape,
): void {
  const globalApis = layout.fleet.global.map(({ api }) => api);
  for (const agent of layout.agents) {
    makeDirectoryDurably(join(agent.node_dir, ".."));
    const peers = layout.agents.filter(({ cluster }) => cluster === agent.cluster);
    const { keyring, ...tls } = memberPathsIn(agent.tls_dir);
    const config = {
      node_dir: agent.node_dir,
      worker: agent.name,
      cluster: { name: agent.cluster },
      gossip: { address: agent.gossip, seeds: peers.map(({ gossip }) => gossip), keyring, tls },
      api: {
        address: agent.api.replace("http://", ""),
        access: "enforce",
        anonymous: "operate", // Only this host reaches the agents.
        ...(agent.role === "regional" ? { authorities: layout.routersDir } : {}),
      },
      checkpoint: {
        store: must(layout.fleet.checkpoints, "a checkpoint store"),
        ...(schedule === undefined ? {} : { schedule }),
        ...(layout.fleet.checkpoint_key_file === undefined ? {} : { key_file: layout.fleet.checkpoint_key_file }),
      },
      query: { readers: 1 },
      // `featureSections` drops the sections that this tier's configuration schema does not have.
      ...(hasIntegrations === true ? featureSections(agent.role, integrationsOf(agent)) : {}),
      ...(agent.role === "regional"
        ? { global: { apis: globalApis }, ...(hasOwners(agent) ? { machine_owners: true } : {}) }
        : {
            borders: { authorities: layout.bordersDir },
            ...featureSections("global", { dns: { address: must(agent.dns, "an address"), domain: DNS_DOMAIN } }),
          }),
      ...(agent.role === "regional" && holdDownMs !== undefined ? { summary: { hold_down_ms: holdDownMs } } : {}),
    };
    writeDurably(agent.config, stringify(config));
  }
  writeDurably(join(layout.dir, "fleet.json"), `${JSON.stringify(layout.fleet, undefined, 2)}\n`);
}

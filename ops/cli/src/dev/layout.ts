/**
 * Lays out the local fleet that `patina dev` and `patina tour` run. From a `FleetShape`, which says how many regions
 * and agents there are, it assigns each agent its directories and ports. The default shape gets these ports:
 *
 *   7100–7123   gossip and API for each agent, the three global agents first
 *   7124        the control API, through which other commands stop and start agents
 *   7125–7136   three DNS ports and three Consul ports for the global agents, and then for the first region
 */
import { join, resolve } from "node:path";
import { pathToFileURL } from "node:url";
import type { Fleet, FleetAgent } from "@patina/operator";

export interface FleetShape {
  readonly dir: string;
  readonly regions: readonly string[];
  readonly agentsPerRegion: number;
  readonly globalAgents: number;
  /** The first of the fleet's consecutive ports. */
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

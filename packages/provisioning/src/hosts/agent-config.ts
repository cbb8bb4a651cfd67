/**
 * Generates an agent's TOML configuration from the fleet's plan (`fleet.json`), for the host's join bundle. The plan's
 * key `machines` lists the fleet's hosts. A host in the cluster `global` is a router, and any other host is a worker.
 * The host's directories are not known yet, so paths start with a placeholder, as in `{etc}/tls/iad/member.crt`.
 */
import { enrolledPaths } from "@patina/daemon";
import { formatAddress } from "@patina/endpoints";
import { GLOBAL_CLUSTER } from "@patina/operator";
import { featureSections } from "../feature-sections.ts";
import { type FleetPlan, type FleetHost, apiOf, portsOf } from "./fleet-plan.ts";

/** The number of existing members that a new agent is configured to contact. It learns and remembers the others. */
const SEEDS = 3;
/**
 * When a standalone region gets routers, they introduce themselves to at most this many workers, which tell the others.
 */
const INTRODUCED_MAX = 16;
const DNS_DOMAIN = "patina.internal";

/** Placeholders in a bundle's configuration, which `join` replaces with the host's actual directories. */
export const DIR_PLACEHOLDERS = { etc: "{etc}", data: "{data}" } as const;

type TomlTable = Record<string, unknown>;

/**
 * `keyName` is the file name of the checkpoint store's key, if it has one. `enrolledKeysDir` is set only for a host
 * that enrolled with a token, whose agent renews its own keys in that directory.
 */
export function agentConfig(
  plan: FleetPlan,
  host: FleetHost,
  keyName: string | undefined,
  enrolledKeysDir?: string,
): object {
  const { cluster } = host;
  const { etc, data } = DIR_PLACEHOLDERS;
  const isRouter = cluster === GLOBAL_CLUSTER;
  const routers = plan.machines.filter((each) => each.cluster === GLOBAL_CLUSTER);
  const isStandalone = plan.standalone === true && routers.length === 0;
  const tls = enrolledKeysDir ?? `${etc}/tls/${cluster}`;
  const authorities = otherTierCaDir(host, enrolledKeysDir);

  const config: TomlTable = { node_dir: `${data}/${cluster}/node`, ...nameSettings(host) };
  if (Object.hasOwn(plan.locations, cluster)) config["location"] = plan.locations[cluster];
  config["cluster"] = { name: cluster };
  config["gossip"] = gossipSection(plan, host, tls);
  config["api"] = apiSection(plan, host, authorities);
  if (isRouter) {
    // "Borders" are the regional agents that publish their region's apps to the routers.
    config["borders"] = { authorities, ...existingRegionsOf(plan) };
  } else {
    config["global"] = isStandalone ? { standalone: true } : { apis: routers.map(apiOf) };
    if (plan.dns !== undefined) config["dns"] = dnsSection(host, plan.dns);
  }

  // Other workers cannot serve the dashboard.
  const dashboard = isRouter || isStandalone ? { ui: { enabled: true } } : {};
  const features = { ...dashboard, history: { enabled: true } };
  Object.assign(config, featureSections(isRouter ? "global" : "regional", features));
  if (host.signer === true) config["signer"] = { authority: `${tls}/signers.pem`, fleet: `${tls}/fleet.json` };
  if (enrolledKeysDir !== undefined) config["renewal"] = { dir: enrolledKeysDir };
  if (plan.checkpoints !== undefined) {
    const key = keyName === undefined ? {} : { key_file: `${tls}/${keyName}` };
    config["checkpoint"] = { store: plan.checkpoints, ...key, retention: plan.retention ?? "standard" };
  }
  return config;
}

/** Where a worker finds the routers' CA certificates, or a router finds those of the regions. */
function otherTierCaDir({ cluster }: FleetHost, enrolledKeysDir: string | undefined): string {
  if (enrolledKeysDir !== undefined) return enrolledPaths(enrolledKeysDir).routers;
  return `${DIR_PLACEHOLDERS.etc}/tls/${cluster === GLOBAL_CLUSTER ? "regions" : "routers"}`;
}

/**
 * The setting `worker` is the agent's name, even on a router. A router that was added by 0.4.0 is not `named`, and gets
 * none. `machine_owners` keeps other agents from changing a worker's rows in the table `machines`.
 */
function nameSettings({ cluster, name, named }: FleetHost): TomlTable {
  if (cluster !== GLOBAL_CLUSTER) return { worker: name, machine_owners: true };
  return named === true ? { worker: name } : {};
}

function gossipSection({ machines }: FleetPlan, host: FleetHost, tls: string): TomlTable {
  const seeds = machines.filter((each) => each.cluster === host.cluster).slice(0, SEEDS);
  const port = portsOf(host).gossip;
  return {
    address: wildcardAddress(host, port),
    advertise: formatAddress(host.address, port),
    seeds: seeds.map((seed) => formatAddress(seed.address, portsOf(seed).gossip)),
    keyring: `${tls}/keyring.json`,
    tls: { ca: `${tls}/ca.crt`, cert: `${tls}/member.crt`, key: `${tls}/member.key` },
  };
}

function apiSection(plan: FleetPlan, host: FleetHost, authorities: string): TomlTable {
  const isRouter = host.cluster === GLOBAL_CLUSTER;
  const api: TomlTable = {
    address: wildcardAddress(host, portsOf(host).api),
    // Advertise the port that this configuration listens on, even if the plan records another URL for the host.
    advertise: apiOf({ ...host, api: undefined }),
    access: "enforce",
  };
  if (plan.signed_operators === true) api["signed_operators"] = true;
  if (!isRouter) api["authorities"] = authorities;
  const socket = `unix:${DIR_PLACEHOLDERS.data}/${host.cluster}/api.sock`;
  api["local"] = { address: socket, right: isRouter ? "read" : "write" };
  return api;
}

/** Returns the setting with which routers find the workers of regions that ran before the fleet had routers. */
function existingRegionsOf({ existing_regions: regions = [], machines }: FleetPlan): object {
  const entries = regions.flatMap((region) => {
    const workers = machines.filter(({ cluster }) => cluster === region).slice(0, INTRODUCED_MAX);
    return workers.length === 0 ? [] : [[region, workers.map(apiOf)] as const];
  });
  return entries.length === 0 ? {} : { existing_regions: Object.fromEntries(entries) };
}

/** `dns` is either `HOST:PORT`, or only a port. */
function dnsSection(host: FleetHost, dns: string): TomlTable {
  return { address: dns.includes(":") ? dns : wildcardAddress(host, Number(dns)), domain: DNS_DOMAIN };
}

function wildcardAddress({ address }: FleetHost, port: number): string {
  // `join` changes 0.0.0.0 to `::` on a host with IPv6. `::` cannot be the default, because listening there fails on a
  // kernel without IPv6.
  return formatAddress(address.includes(":") ? "::" : "0.0.0.0", port);
}

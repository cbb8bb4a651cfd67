/**
 * Defines `Fleet`, the list of agents and addresses that commands work with, and reads it from a `fleet.json` file.
 * `patina dev` writes such a file, and an operator can write one by hand with the same keys. Discovery from one agent's
 * URL produces the same structure.
 *
 * A command that connects through a tunnel or a local socket may reach only the agent at the other end, which is called
 * an entry agent.
 */
import { existsSync } from "node:fs";
import { join, resolve } from "node:path";
import { AppError, must } from "@patina/base";
import { readJsonFile } from "@patina/system";
import { z } from "zod";

const agent = z.object({
  name: z.string(),
  /** The URL of the agent's HTTP API. */
  api: z.url(),
  gossip: z.string().optional(),
  /** The agent's data directory, if it is on this host. A restore replaces that directory. */
  node_dir: z.string().optional(),
  config: z.string().optional(),
  /** Set by discovery for an entry agent: the tunnel or socket URL at which this host reaches it. */
  through: z.url().optional(),
});

const fleetSchema = z.object({
  /**
   * The URL of the `patina dev` supervisor, which can stop and start agents. Absent if another service manager runs
   * them.
   */
  control: z.url().optional(),
  /** The URL of the object store that holds the fleet's backups (checkpoints). */
  checkpoints: z.string().optional(),
  /** The store URLs of individual clusters, which override `checkpoints`. */
  checkpoints_by_cluster: z.record(z.string(), z.string()).optional(),
  /** The key file of a signed or encrypted store. PATINA_CHECKPOINT_KEY_FILE takes precedence. */
  checkpoint_key_file: z.string().optional(),
  /** A directory with the caller's certificates for this fleet, in place of PATINA_IDENTITY. */
  identity: z.string().optional(),
  /** Set in a remembered fleet: the cluster of the URL from which it was discovered. */
  entry_cluster: z.string().optional(),
  regions: z.record(z.string(), z.array(agent).min(1)),
  global: z.array(agent),
});

/** A store that only one cluster uses, with the secrets that the fleet directory keeps for it. */
export interface OwnStore {
  readonly store: string;
  readonly keyFile: string;
  readonly credentials:
    | { readonly accessKeyId: string; readonly secretAccessKey: string; readonly sessionToken?: string }
    | undefined;
}

export type FleetAgent = z.infer<typeof agent>;
export type Fleet = z.infer<typeof fleetSchema> & {
  /** The stores of the clusters that have their own. This field holds secrets, so it must not be saved or printed. */
  ownStores?: Readonly<Record<string, OwnStore>> | undefined;
  /**
   * For each cluster that is down, the stores to which its backups may have moved. Such a cluster cannot be asked, so
   * its store is known only from an earlier discovery. These are the stores that running agents or the fleet directory
   * name now.
   */
  successors?: Readonly<Record<string, readonly { readonly store: string; readonly keyFile: string | undefined }[]>>;
};

/** The name of the global tier's cluster. */
export const GLOBAL_CLUSTER = "global";

export const DEFAULT_DIR = ".patina";

/** True if `npm start` has run in this directory. */
export function hasLocalFleet(): boolean {
  return existsSync(join(DEFAULT_DIR, "fleet.json"));
}

/** Throws `fleet-unknown` if the file is missing, and `config-invalid` if it cannot be read. */
export function readFleet(path: string = join(DEFAULT_DIR, "fleet.json")): Fleet {
  const file = resolve(path);
  if (!existsSync(file)) throw noFleetAt(file);
  const parsed = fleetSchema.safeParse(readJsonFile(file, { code: "config-invalid" }));
  if (parsed.success) return parsed.data;
  throw new AppError("config-invalid", `${file} is not a valid fleet file: ${z.prettifyError(parsed.error)}`);
}

export function noFleetAt(file = resolve(DEFAULT_DIR, "fleet.json")): AppError {
  return new AppError("fleet-unknown", `there is no fleet at ${file}`, {
    hint: "Specify one of the fleet's agents with PATINA_ADDR=URL or `patina context NAME URL`. If no agent is running, pass the fleet directory: --fleet patina-fleet. `npm start` runs a local fleet.",
  });
}

/** The agents of a region. Throws `region-unknown`, or `region-unreachable` if the region may only be out of reach. */
export function agentsOf(fleet: Fleet, region: string): FleetAgent[] {
  const agents = Object.hasOwn(fleet.regions, region) ? fleet.regions[region] : undefined;
  if (agents !== undefined) return must(agents, "agents");
  // If only a worker is reachable, the region may exist, because only the routers know the other regions.
  const entryAgent = entryAgentOf(fleet);
  if (entryAgent !== undefined && entryAgent.cluster !== GLOBAL_CLUSTER && fleet.global.length > 0)
    throw outOfReach(entryAgent, `region ${region}`);
  const knownRegions = Object.keys(fleet.regions).join(", ");
  throw new AppError("region-unknown", `there is no region ${region}`, {
    hint:
      knownRegions === ""
        ? "No region is known. If it is down, name the fleet's directory: --fleet patina-fleet."
        : `The regions are ${knownRegions}.`,
  });
}

/** The agents of a region, or of the global tier. */
export function agentsOfCluster(fleet: Fleet, cluster: string): FleetAgent[] {
  return cluster === GLOBAL_CLUSTER ? fleet.global : agentsOf(fleet, cluster);
}

/** Returns the fleet without the agents of the clusters that `isKept` rejects. */
export function withOnlyClusters(fleet: Fleet, isKept: (cluster: string) => boolean): Fleet {
  const regions = Object.fromEntries(Object.entries(fleet.regions).filter(([region]) => isKept(region)));
  return { ...fleet, regions, global: isKept(GLOBAL_CLUSTER) ? fleet.global : [] };
}

/** Returns the routers, for work that requires them. Throws `region-unreachable` if the fleet has none. */
export function routersOf({ global }: Fleet): FleetAgent[] {
  if (global.length === 0) throw noRouters();
  return global;
}

export function noRouters(): AppError {
  return new AppError("region-unreachable", "this command needs routers, and no router of this fleet is known", {
    hint: "If the fleet has routers, name one with --addr. To add routers to a standalone fleet, use `patina fleet add NAME --address HOST --global`, as ops/guide/operate/regions.md#adding-routers describes.",
  });
}

type EntryAgent = FleetAgent & { readonly cluster: string };

/** Returns the entry agents, with routers first. The list is empty if this host reaches the fleet directly. */
export function entryAgentsOf({ regions, global }: Fleet): EntryAgent[] {
  const clusters = [[GLOBAL_CLUSTER, global] as const, ...Object.entries(regions)];
  return clusters.flatMap(([cluster, agents]) =>
    agents.flatMap((it) => (it.through === undefined ? [] : { ...it, cluster })),
  );
}

/** Returns the entry agent that knows most about the fleet, which is a router if there is one. */
export function entryAgentOf(fleet: Fleet): EntryAgent | undefined {
  return entryAgentsOf(fleet)[0];
}

export function isLocalSocket(url: string | undefined): boolean {
  return url?.startsWith("unix:") === true;
}

/**
 * Returns the error for a cluster that cannot be reached through the entry agent, but may still be running. `more` is
 * appended to the hint for a tunnel.
 */
export function outOfReach({ name, cluster, through }: EntryAgent, what: string, more = ""): AppError {
  if (isLocalSocket(through)) {
    return new AppError("region-unreachable", `${what} cannot be asked through this host's local socket`, {
      hint: `Run the command on a host of ${what}, or name an agent with --addr and use a credential.`,
    });
  }
  const hint = `This host reaches only ${name} of ${cluster}, through ${through}. Point --addr at a tunnel or a port that leads to ${what}. ${more}`;
  return new AppError("region-unreachable", `this host cannot reach ${what}, which may still be running`, {
    hint: hint.trim(),
  });
}

/**
 * Resolves the argument of `patina workers remove` to a host, and collects the facts that the removal needs. Three
 * lookups are tried in order:
 *
 * 1. By worker name, such as `iad-3`.
 * 2. Among a cluster's members, by name, address or node id. This lookup also finds routers.
 * 3. In the fleet directory. This lookup works even if the host's cluster is lost.
 */
import { PatinaClient } from "@patina/api/client";
import { AppError, asAppError, isUpFor } from "@patina/base";
import { API } from "@patina/contract";
import {
  agentsOfCluster,
  entryAgentOf,
  findRouter,
  type Fleet,
  GLOBAL_CLUSTER,
  isUnreachable,
  latestHeartbeats,
  upgradeToHttps,
} from "@patina/operator";
import type { FleetDir, FleetHost } from "@patina/provisioning";
import { findHost } from "../../steps/resolve-host.ts";
import { findWorker } from "./find-worker.ts";

interface Flags {
  readonly region?: string;
  /** Remove only the earlier hosts that had this worker name. */
  readonly former?: boolean;
  /** Evict the host without deleting its rows. */
  readonly keepRows?: boolean;
  /** Continue even if the host's cluster is unreachable from here and may still be running. */
  readonly force?: boolean;
}

interface Search {
  readonly fleet: Fleet;
  readonly dir: FleetDir | undefined;
  readonly directoryHosts: readonly FleetHost[];
  /** The command's argument. */
  readonly name: string;
  readonly flags: Flags;
}

const NOT_FOUND_CODES = ["member-unknown", "region-unreachable", "region-unknown"];
const NOT_A_WORKER = { machines: undefined, wasRemoved: false };

export interface Host {
  readonly name: string;
  readonly cluster: string;
  /** The host's node id and API URL. A worker has several entries if a new host has reused its name. */
  readonly nodes: readonly { readonly node: string; readonly api: string | undefined }[];
  /** A client for an agent in the host's cluster. Undefined for a host that was found only in the fleet directory. */
  readonly client: PatinaClient | undefined;
  readonly isRunning: boolean;
  /** The number of machines on the worker. Undefined if the host was not resolved as a worker. */
  readonly machines: number | undefined;
  readonly wasRemoved: boolean;
  /** The host's entry in the fleet directory, if it has one. */
  readonly directoryEntry: FleetHost | undefined;
}

/** A host that was found among a cluster's members. `worker` is undefined if the host has no worker name. */
type Member = Pick<Host, "nodes" | "client" | "isRunning"> & { readonly worker: string | undefined };

/**
 * Returns the host that `name` refers to. Throws `member-unknown` if there is no such host. Throws `region-unreachable`
 * if the host may be running in a cluster that is unreachable from here.
 */
export async function findHostToRemove(
  fleet: Fleet,
  dir: FleetDir | undefined,
  name: string,
  flags: Flags,
): Promise<Host> {
  const search = { fleet, dir, directoryHosts: dir?.read().machines ?? [], name, flags };
  if (flags.region === GLOBAL_CLUSTER) {
    const router = await findInClusterOrDirectory(search); // The routers' cluster has no workers.
    if (router === undefined) throw new AppError("member-unknown", `there is no router ${name}`);
    return router;
  }
  try {
    const worker = await lookUpWorker(fleet, name, flags);
    return { ...worker, directoryEntry: dirEntriesWithName(search, worker.cluster)[0] };
  } catch (workerLookupError) {
    if (!NOT_FOUND_CODES.includes(asAppError(workerLookupError).code)) throw workerLookupError;
    // No worker has this name, so try the cluster's members and the directory.
    const host = await findInClusterOrDirectory(search);
    if (host === undefined) throw workerLookupError;
    return host;
  }
}

/** Lookup 1: finds a worker by its name, or throws. */
async function lookUpWorker(fleet: Fleet, name: string, flags: Flags): Promise<Omit<Host, "directoryEntry">> {
  const { client, region: cluster, agent: agentState, out: adminState } = await findWorker(fleet, name, flags);
  const { workers, details = [] } = await client.call(API.listWorkers, { query: { details: true } });
  const nodes = workers
    .filter(({ worker }) => worker === name)
    .map(({ node, api }) => ({ node, api: api ?? undefined }));
  const machines = details.find(({ worker }) => worker === name)?.machines ?? 0;
  // The worker counts as running only if gossip agrees, by listing one of its nodes as alive rather than suspect.
  const isRunning = agentState === "running" && (await isAnyUpFor("work", client, nodes));
  return { name, cluster, nodes, client, isRunning, machines, wasRemoved: adminState === "removed" };
}

function dirEntriesWithName({ directoryHosts, name }: Search, onlyCluster: string | undefined): readonly FleetHost[] {
  const entries = directoryHosts.filter((it) => it.name === name);
  return onlyCluster === undefined ? entries : entries.filter((it) => it.cluster === onlyCluster);
}

/** Lookups 2 and 3: asks the cluster for a member, and falls back on the host's entry in the fleet directory. */
async function findInClusterOrDirectory(search: Search): Promise<Host | undefined> {
  const { fleet, dir, name, flags } = search;
  // `--former` applies only to worker names, so a member or a directory entry cannot match.
  if (flags.former === true) return undefined;
  const [entry, ...otherEntries] = dirEntriesWithName(search, flags.region);
  // Without --region, the cluster is known only if exactly one host in the directory has this name.
  const cluster = flags.region ?? (otherEntries.length === 0 ? entry?.cluster : undefined);
  if (cluster === undefined) return undefined;

  const nodeIdInDirectory = entry && dir?.nodeOf(entry);
  let member: Member;
  try {
    member = await lookUpMember(fleet, cluster, nodeIdInDirectory ?? name);
  } catch (memberError) {
    if (entry === undefined) {
      // Neither the cluster nor the directory has the host. For a router, `memberError` is the only error to report.
      if (cluster === GLOBAL_CLUSTER) throw memberError;
      return undefined; // For a worker, `findHostToRemove` throws its `workerLookupError`, which is more helpful.
    }
    // Only the directory has the host. Throw if the cluster may be running, and is merely unreachable from here.
    if (flags.force !== true && isUnreachable(memberError)) await throwIfMayStillRun(fleet, cluster, name);
    return hostKnownOnlyToDirectory(entry, nodeIdInDirectory);
  }
  return hostFromMember(search, cluster, member);
}

function hostKnownOnlyToDirectory(entry: FleetHost, node: string | undefined): Host {
  const { name, cluster } = entry;
  const nodes = node === undefined ? [] : [{ node, api: undefined }];
  return { name, cluster, ...NOT_A_WORKER, directoryEntry: entry, nodes, client: undefined, isRunning: false };
}

/** Lookup 2: finds a cluster member by its name, address or node id, or throws. */
async function lookUpMember(fleet: Fleet, cluster: string, given: string): Promise<Member> {
  const { node, api, worker } = await findHost(fleet, cluster, given);
  // Any agent of the cluster will do, but the host that is being removed is tried last.
  const agents = agentsOfCluster(fleet, cluster);
  const candidates = [...agents.filter((it) => it.api !== api), ...agents.filter((it) => it.api === api)];
  // Despite its name, `findRouter` just picks a reachable agent from the list `global`, which may hold any agents.
  const client = await findRouter({ ...fleet, global: candidates });
  return { nodes: [{ node, api }], client, isRunning: await isAnyUpFor("work", client, [{ node }]), worker };
}

async function hostFromMember(search: Search, cluster: string, member: Member): Promise<Host> {
  const { fleet, dir, directoryHosts, name, flags } = search;
  const { nodes, client, isRunning } = member;
  const directoryEntry = directoryHosts.find((it) => it.cluster === cluster && dir?.nodeOf(it) === nodes[0]?.node);
  // If `10.0.0.3` turns out to be the worker `iad-3`, return that worker, so that the removal deletes its rows too.
  if (member.worker !== undefined && flags.keepRows !== true) {
    const worker = await lookUpWorker(fleet, member.worker, { region: cluster });
    // If several hosts have used the name `iad-3`, the rows may belong to another host. In that case, return only the
    // member, so that the rows are kept.
    if (worker.nodes.length === 1) return { ...worker, directoryEntry };
  }
  return { name, cluster, ...NOT_A_WORKER, directoryEntry, nodes, client, isRunning };
}

export async function isAnyUpFor(
  purpose: Parameters<typeof isUpFor>[0],
  client: PatinaClient,
  nodes: readonly { readonly node: string }[],
): Promise<boolean> {
  const { self, members } = await client.call(API.listMembers);
  return [self, ...members].some(
    ({ nodeId, state }) => isUpFor(purpose, state) && nodes.some(({ node }) => node === nodeId),
  );
}

const PROBE_TIMEOUT_MS = 2000;

/**
 * An operator runs `patina workers remove iad-3`, but no agent of `iad` responds. If `iad` is really down, the removal
 * may go ahead. If `iad` is merely unreachable from the operator's workstation, the host may still be running, and the
 * removal would permanently revoke its certificate at the routers.
 *
 * This function rejects the second case. The routers receive each region's heartbeats, so they can tell the cases
 * apart.
 */
async function throwIfMayStillRun(fleet: Fleet, cluster: string, name: string): Promise<void> {
  if (!(await mayBeRunningOutOfReach(fleet, cluster))) return;
  throw new AppError("region-unreachable", `this host cannot reach ${cluster}, so ${name} may still be running`, {
    hint: `Nothing was changed. Point --addr at an agent of ${cluster}. If the host is gone or compromised, add --force.`,
  });
}

async function mayBeRunningOutOfReach(fleet: Fleet, cluster: string): Promise<boolean> {
  const heartbeats = await latestHeartbeats(fleet.global);
  if (heartbeats === undefined) {
    // The routers do not respond either. Through a tunnel or a local socket, the command reaches only one agent, so the
    // others may well be running. With direct connections, assume that the cluster is down.
    const usesTunnelOrSocket = entryAgentOf(fleet) !== undefined;
    return usesTunnelOrSocket;
  }
  const region = heartbeats.get(cluster);
  // If the routers have no recent heartbeat from the region either, it really is down.
  if (region?.grade !== "fresh") return false;
  // The region is running, and its heartbeat lists its agents' URLs. If one of those responds, the network is fine, and
  // the agents that the command tried earlier really are down.
  const probes = region.apis.map(async (api) =>
    new PatinaClient(upgradeToHttps(api, cluster), { timeoutMs: PROBE_TIMEOUT_MS }).call(API.getLiveness),
  );
  const firstResponse = await Promise.any(probes).catch(() => undefined);
  return firstResponse === undefined;
}

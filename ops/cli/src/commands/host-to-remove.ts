/**
 * Resolves the argument of `patina workers remove` to a host, and collects what the removal needs to know about it. The
 * argument is first looked up as a worker name. Failing that, it may identify a cluster member such as a router, by
 * name, address or node id. Finally, it may be a host that exists only in the operator's fleet directory.
 */
import { PatinaClient } from "@patina/api/client";
import { AppError, asAppError, isUpFor } from "@patina/base";
import { API } from "@patina/contract";
import { agentsOfCluster, entryAgentOf, findRouter, type Fleet, GLOBAL_CLUSTER, isUnreachable } from "@patina/operator";
import type { FleetDir, FleetHost } from "@patina/provisioning";
import { findWorker } from "./find-worker.js";
import { findHost } from "./revoking.js";

type Flags = { readonly region?: string } & Partial<Readonly<Record<"former" | "keepRows" | "force", boolean>>>;

export interface Host {
  readonly name: string;
  readonly cluster: string;
  readonly nodes: readonly { readonly node: string; readonly api: string | undefined }[];
  /** A client for an agent in the host's cluster. Undefined for a host that was found only in the fleet directory. */
  readonly client: PatinaClient | undefined;
  readonly isRunning: boolean;
  /** The number of machines on the worker. Undefined if the host was not resolved as a worker. */
  readonly machines: number | undefined;
  readonly wasRemoved: boolean;
  /** The host's entry in the fleet directory, if it has one. */
  readonly listed: FleetHost | undefined;
}

const PROBE_TIMEOUT_MS = 2000;

/**
 * Throws `member-unknown` if there is no such host, and `region-unreachable` if its cluster is unreachable from here
 * but the host may be running.
 */
export async function hostOf(fleet: Fleet, dir: FleetDir | undefined, name: string, flags: Flags): Promise<Host> {
  const machines = dir?.read().machines ?? [];
  const listedIn = (cluster: string | undefined): FleetHost[] =>
    machines.filter((it) => it.name === name && it.cluster === (cluster ?? it.cluster));
  try {
    // Routers are not workers, so go straight to the member lookup in the `catch` block.
    if (flags.region === GLOBAL_CLUSTER) throw new AppError("member-unknown", `there is no router ${name}`);
    const worker = await workerOf(fleet, name, flags);
    return { ...worker, listed: listedIn(worker.cluster)[0] };
  } catch (thrown) {
    // The name is not a known worker, so try the cluster's members and the fleet directory.
    const [listed, ...others] = listedIn(flags.region);
    // Without --region, the cluster is known only if exactly one host in the directory has this name.
    const cluster = flags.region ?? (others.length === 0 ? listed?.cluster : undefined);
    const isUnknown = ["member-unknown", "region-unreachable", "region-unknown"].includes(asAppError(thrown).code);
    // `--former` applies only to worker names, so it has no fallback.
    if (!isUnknown || cluster === undefined || flags.former === true) throw thrown;
    const baseFields = { name, cluster, machines: undefined, wasRemoved: false, listed };
    const node = listed && dir?.nodeOf(listed);
    const member = await memberOf(fleet, cluster, node ?? name).catch(async (memberError: unknown) => {
      // The host is not in the directory either. For a region, the worker lookup's error is the more helpful one.
      if (listed === undefined) throw cluster === GLOBAL_CLUSTER ? memberError : thrown;
      // A host that only the directory knows can be removed, unless its cluster may be running out of reach.
      if (flags.force === true || !isUnreachable(memberError) || !(await mayBeRunningOutOfReach(fleet, cluster)))
        return undefined;
      throw new AppError("region-unreachable", `this host cannot reach ${cluster}, so ${name} may still be running`, {
        hint: `Nothing was changed. Point --addr at an agent of ${cluster}. If the host is gone or compromised, add --force.`,
      });
    });
    const nodes = node === undefined ? [] : [{ node, api: undefined }];
    if (member === undefined) return { ...baseFields, nodes, client: undefined, isRunning: false };
    const { worker: workerName, ...found } = member;
    const directoryEntry = machines.find((it) => it.cluster === cluster && dir?.nodeOf(it) === found.nodes[0]?.node);
    // A member that was given by address or node id may still be a worker, whose rows have to be deleted too.
    const worker =
      workerName === undefined || flags.keepRows === true
        ? undefined
        : await workerOf(fleet, workerName, { region: cluster });
    // If several nodes share the worker name, only this node is removed, because the worker's rows may belong to
    // another host.
    return { ...(worker?.nodes.length === 1 ? worker : { ...baseFields, ...found }), listed: directoryEntry };
  }
}

async function workerOf(fleet: Fleet, name: string, flags: Flags): Promise<Omit<Host, "listed">> {
  const { client, region: cluster, agent, out } = await findWorker(fleet, name, flags);
  const { workers, details = [] } = await client.call(API.listWorkers, { query: { details: true } });
  const nodes = workers.flatMap(({ worker, node, api }) => (worker === name ? { node, api: api ?? undefined } : []));
  const machines = details.find(({ worker }) => worker === name)?.machines ?? 0;
  const isRunning = agent === "running" && (await isAlive(client, nodes));
  return { name, cluster, nodes, client, isRunning, machines, wasRemoved: out === "removed" };
}

/** Looks up a cluster member. This is used for routers, and for hosts given by address or node id. */
async function memberOf(
  fleet: Fleet,
  cluster: string,
  given: string,
): Promise<Pick<Host, "nodes" | "client" | "isRunning"> & { readonly worker: string | undefined }> {
  const { node, api, worker } = await findHost(fleet, cluster, given);
  // Any agent of the cluster will do, but the host that is being removed is tried last.
  const others = agentsOfCluster(fleet, cluster).toSorted((a, b) => Number(a.api === api) - Number(b.api === api));
  const client = await findRouter({ ...fleet, global: others });
  return { nodes: [{ node, api }], client, isRunning: await isAlive(client, [{ node }]), worker };
}

/**
 * Whether a cluster that does not respond may be running, and merely be unreachable from here. Removing its host would
 * then be dangerous, because the revocation would still reach the other tier, and cannot be reverted.
 */
async function mayBeRunningOutOfReach(fleet: Fleet, cluster: string): Promise<boolean> {
  const routerView = await findRouter(fleet)
    .then(async (router) => router.call(API.listRegions))
    .catch(() => undefined);
  // No router can say. If this command runs through a tunnel or a local socket, that alone may explain the silence.
  if (routerView === undefined) return entryAgentOf(fleet) !== undefined;
  const region = routerView.regions.find((it) => it.region === cluster);
  // If the routers have no recent heartbeat from the region either, it really is down.
  if (region?.grade !== "fresh") return false;
  // If one of the published addresses responds, the region is reachable, and only the agents in the fleet directory are
  // down.
  const probes = region.apis.map(async (api) =>
    new PatinaClient(api, { timeoutMs: PROBE_TIMEOUT_MS }).call(API.getLiveness),
  );
  return (await Promise.any(probes).catch(() => undefined)) === undefined;
}

export async function isAlive(client: PatinaClient, nodes: readonly { readonly node: string }[]): Promise<boolean> {
  const { self, members } = await client.call(API.listMembers);
  return [self, ...members].some(
    ({ nodeId, state }) => isUpFor("work", state) && nodes.some(({ node }) => node === nodeId),
  );
}

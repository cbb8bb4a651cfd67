/**
 * Tells the operator which hosts a restore evicts because they are not running. Lookups still fail open to the machines
 * of an unreachable host, but not to those of an evicted one, so an app that runs only there loses its last endpoints.
 */
import { PatinaClient } from "@patina/api/client";
import { AppError, appNameProblem } from "@patina/base";
import { API } from "@patina/contract";
import { GLOBAL_CLUSTER, mapLimited } from "@patina/operator";
import type { RestoreCluster, RestorePlan } from "./request.ts";
import { ANSWER_WITHIN_MS } from "./running-agents.ts";
import type { Survey } from "./survey.ts";

/** The plan is saved in the generation's record, which must stay small. */
const APPS_NAMED_MAX = 50;

/** Returns the plan's field `evicted`. A failure is only reported, because it must not prevent a restore. */
export async function planEvictions(
  { cluster, say }: RestoreCluster,
  { running, nodes }: Survey,
): Promise<Pick<RestorePlan, "evicted">> {
  const [witness] = running.toSorted((a, b) => b.generation - a.generation);
  if (witness === undefined) return {};
  const client = new PatinaClient(witness.api, { timeoutMs: ANSWER_WITHIN_MS });
  const orNothing = async (what: string, names: Promise<string[]>): Promise<string[]> =>
    names.catch((thrown: unknown) => {
      if (!(thrown instanceof AppError)) throw thrown;
      say(`cannot tell ${what}: ${thrown.message}`);
      return [];
    });
  const hosts = await orNothing("which hosts will be evicted", absentHosts(client, cluster, nodes));
  if (hosts.length === 0) return {};
  const apps =
    cluster === GLOBAL_CLUSTER
      ? []
      : await orNothing("which apps run only on the evicted hosts", appsOnlyOn(client, cluster, hosts));
  return { evicted: { hosts, apps: apps.slice(0, APPS_NAMED_MAX), appCount: apps.length } };
}

/** Names the members that are not running. One whose name is unknown, or has passed to a running host, gets its id. */
async function absentHosts(client: PatinaClient, cluster: string, staying: ReadonlySet<string>): Promise<string[]> {
  const { members, unheard = [], evicted = [], names: routerNames = {} } = await client.call(API.listMembers);
  const absent = [...members, ...unheard]
    .map(({ nodeId }) => nodeId)
    .filter((node) => !staying.has(node) && !evicted.includes(node));
  if (absent.length === 0) return [];
  const { workers } = cluster === GLOBAL_CLUSTER ? { workers: [] } : await client.call(API.listWorkers);
  const names = new Map([...Object.entries(routerNames), ...workers.map((it) => [it.node, it.worker] as const)]);
  const stayingNames = new Set([...staying].map((node) => names.get(node)));
  const nameOf = (node: string): string => {
    const name = names.get(node);
    return name === undefined || stayingNames.has(name) ? node : name;
  };
  return [...new Set(absent.map(nameOf))].sort();
}

/** The apps that have machines on these workers, and no endpoint on any other worker of the region. */
async function appsOnlyOn(client: PatinaClient, region: string, hosts: readonly string[]): Promise<string[]> {
  const names = new Set((await client.call(API.listWorkers)).workers.map(({ worker }) => worker));
  const workers = hosts.filter((host) => names.has(host));
  const reports = await mapLimited(workers, async (name) =>
    client.call(API.getWorker, { path: { name }, query: { apps: true } }),
  );
  const apps = [...new Set(reports.flatMap((it) => it.apps ?? []))].filter((app) => appNameProblem(app) === undefined);
  const stranded = await mapLimited(apps.sort(), async (app) => {
    const { endpoints = [] } = await client.call(API.getEndpoints, { path: { app }, query: { regions: region } });
    return endpoints.every(({ worker = "" }) => workers.includes(worker)) ? [app] : [];
  });
  return stranded.flat();
}

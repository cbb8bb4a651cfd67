/**
 * Serves the report behind the dashboard's page for one worker. The report lists the hosts that have had the worker's
 * name, the agent's findings, and the machines with their health. Any agent of the region can build the report, but has
 * to fetch the findings, version and uptime from the worker's own agent.
 */
import { PatinaClient, serve } from "@patina/api";
import { API, type GivenAnswer } from "@patina/contract";
import type { Daemon } from "@patina/daemon";
import { containerOf, type EndpointRules, machineIdOf, healthOfRow, statusOfRow } from "@patina/endpoints";
import { reportedIn } from "@patina/health";
import type { Hono } from "hono";
import { withCheckOutputs } from "../machines/check-outputs.ts";
import { workerColumns } from "../machines/machines.ts";
import type { WorkerLiveness } from "../machines/worker-liveness.ts";
import type { WorkerTracking } from "./worker-tracking.ts";
import { machinesOn } from "./worker-rows.ts";

type Report = GivenAnswer<typeof API.getWorkerReport>;

interface Parts {
  readonly daemon: Daemon;
  readonly workers: WorkerTracking;
  readonly endpointRules: EndpointRules;
}

const MACHINES_MAX = 500;
/** The list of hosts is limited, because a name that an autoscaling group reuses can have had very many. */
const HOSTS_MAX = 10;
const TIMEOUT_MS = 1000;

export function addWorkerReportRoute(app: Hono, parts: Parts): void {
  serve(app, API.getWorkerReport, async (c) => {
    const worker = c.req.param("name");
    const { lifeCycle, workers } = parts.workers;
    lifeCycle.assertKnown(worker);
    const region = parts.daemon.database.cluster.name;
    const hostsAndFindings = await describeAgent(parts.daemon, workers, worker);
    return { region, worker, ...hostsAndFindings, ...machinesOf(parts, worker) };
  });
}

/**
 * Returns the worker's hosts, together with the status that the worker's running agent reports. The running host comes
 * first, followed by those that went away most recently.
 */
async function describeAgent(
  daemon: Daemon,
  workers: WorkerLiveness,
  worker: string,
): Promise<Pick<Report, "hosts" | "reasons" | "findings">> {
  const apiByNode = new Map(daemon.members().map(({ nodeId, meta }) => [nodeId, meta.api]));
  apiByNode.set(daemon.nodeId, daemon.apiUrl);
  const [runningNode] = workers.reachableNodesOf(worker);
  const { readiness, upMs } = await fetchAgentStatus(runningNode && apiByNode.get(runningNode));
  const nowMs = daemon.now().monotonicMs;
  const describe = (node: string, timeInStateMs: number | undefined, version?: string) => ({
    node,
    state: workers.stateOf(node),
    forMs: timeInStateMs === undefined ? null : Math.round(timeInStateMs),
    api: apiByNode.get(node) ?? null,
    version: version ?? null,
  });
  const agents = workers.agentsOf(worker).filter(({ isFormerName }) => isFormerName !== true);
  const running = agents
    .filter(({ node }) => node === runningNode)
    .map(({ node }) => describe(node, upMs, readiness?.version));
  const others = agents
    .filter(({ node }) => node !== runningNode)
    .map(({ node, departure }) => describe(node, absenceMs(workers.absenceOf(node)?.sinceMs, departure?.agoMs, nowMs)))
    .sort((a, b) => (a.forMs ?? Number.MAX_VALUE) - (b.forMs ?? Number.MAX_VALUE));
  return {
    hosts: [...running, ...others].slice(0, HOSTS_MAX),
    reasons: readiness?.reasons ?? [],
    findings: reportedIn(readiness ?? {}).map(({ name, severity, text }) => ({ name, severity, text })),
  };
}

/** The longer of the absence that this agent has observed and the recorded one. Undefined if neither is known. */
function absenceMs(
  observedSinceMs: number | undefined,
  recordedMs: number | undefined,
  nowMs: number,
): number | undefined {
  const observedMs = observedSinceMs === undefined ? undefined : nowMs - observedSinceMs;
  const known = [observedMs, recordedMs].filter((ms): ms is number => ms !== undefined && ms >= 0);
  return known.length === 0 ? undefined : Math.max(...known);
}

/** Fetches an agent's readiness and uptime. Each is undefined if there is no agent to ask, or if the request fails. */
async function fetchAgentStatus(api: string | undefined) {
  const client = api === undefined ? undefined : new PatinaClient(api, { timeoutMs: TIMEOUT_MS });
  const [readiness, metrics = ""] = await Promise.all([
    client?.readiness().catch(() => undefined),
    client?.text("/metrics").catch(() => undefined),
  ]);
  const uptime = /^patina_uptime_seconds (\d+)/m.exec(metrics)?.[1];
  return {
    readiness,
    upMs: uptime === undefined ? undefined : 1000 * Number(uptime),
  };
}

function machinesOf(
  { daemon: { database }, workers, endpointRules }: Parts,
  worker: string,
): Pick<Report, "machines" | "leftOut"> {
  const { found, leftOut } = machinesOn(database, worker, MACHINES_MAX);
  const instances = found.map(({ row }) => row);
  const unavailable = workers.availability.reasonsToAvoid(instances, workerColumns(database));
  // The type requires a region's name, but `healthOfRow` does not read it.
  const healthContext = withCheckOutputs(
    { region: "", instances, ...unavailable },
    workers.availability,
    endpointRules,
  );
  const machines = found.map(({ app, row }) => {
    const address = row[endpointRules.addressColumn];
    const standing = healthOfRow(healthContext, row, endpointRules) ?? "idle";
    return {
      id: machineIdOf(row, endpointRules),
      app,
      address: typeof address === "string" ? address : "",
      standing,
      ...statusOfRow(healthContext, row, endpointRules),
      container: containerOf(row),
    };
  });
  return { machines, leftOut };
}

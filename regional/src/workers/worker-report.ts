/**
 * Serves the report behind the dashboard's page for one worker. The report lists the hosts that have had the worker's
 * name, the agent's health warnings ("findings"), and the machines with their health. Any agent of the region can build
 * the report, but has to fetch the findings, version and uptime from the worker's own agent.
 */
import { PatinaClient, serve } from "@patina/api";
import { API, type GivenAnswer } from "@patina/contract";
import type { Daemon } from "@patina/daemon";
import { type EndpointRules, machineIdOf, healthOfRow } from "@patina/endpoints";
import { reportedIn } from "@patina/health";
import type { Hono } from "hono";
import { workerColumns } from "../machines/machines.js";
import type { Workers } from "../machines/workers.js";
import { listHosts } from "./report-hosts.js";
import type { WorkerTracking } from "./worker-parts.js";
import { machinesOn } from "./worker-rows.js";

type Report = GivenAnswer<typeof API.getWorkerReport>;

interface Parts {
  readonly daemon: Daemon;
  readonly workers: WorkerTracking;
  readonly endpointRules: EndpointRules;
}

const MACHINES_MAX = 500;
const TIMEOUT_MS = 1000;

export function addWorkerReportRoute(app: Hono, parts: Parts): void {
  serve(app, API.getWorkerReport, async (c) => {
    const worker = c.req.param("name");
    const { lifeCycle, workers: workerStates } = parts.workers;
    lifeCycle.assertKnown(worker);
    const { name: region } = parts.daemon.database.cluster;
    const hostsAndFindings = await describeAgent(parts.daemon, workerStates, worker);
    return { region, worker, ...hostsAndFindings, ...machinesOf(parts, worker) };
  });
}

/** Returns the worker's hosts, together with the status that the worker's running agent reports. */
async function describeAgent(
  daemon: Daemon,
  workerStates: Workers,
  worker: string,
): Promise<Pick<Report, "hosts" | "reasons" | "findings">> {
  const apiByNode = new Map(daemon.members().map(({ nodeId, meta }) => [nodeId, meta.api]));
  apiByNode.set(daemon.nodeId, daemon.apiUrl);
  const [runningNode] = workerStates.reachableNodesOf(worker);
  const { readiness, upMs } = await fetchAgentStatus(runningNode && apiByNode.get(runningNode));
  const running = { node: runningNode, upMs, version: readiness?.version };
  return {
    hosts: listHosts(workerStates, worker, { running, apiByNode, nowMs: daemon.now().monotonicMs }),
    reasons: readiness?.reasons ?? [], // Why the agent is not ready.
    findings: reportedIn(readiness ?? {}).map(({ name, severity, text }) => ({ name, severity, text })),
  };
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
  { daemon: { database }, workers, endpointRules: rules }: Parts,
  worker: string,
): Pick<Report, "machines" | "leftOut"> {
  const { found, leftOut } = machinesOn(database, worker, MACHINES_MAX);
  const instances = found.map(({ row }) => row);
  // A machine's health also depends on whether its worker is down (`hosts`), and on reasons such as a drain (`out`).
  const { hosts, out: outOfService } = workers.availability.reasonsToAvoid(instances, workerColumns(database));
  // The type requires a region's name, but `healthOfRow` does not read it.
  const healthContext = { region: "", instances, hosts, ...(outOfService && { out: outOfService }) };
  const machines = found.map(({ app, row }) => {
    const address = row[rules.addressColumn];
    // `standing` is `passing`, the cause of a failure, or `idle` for a machine that is not meant to serve.
    const standing = healthOfRow(healthContext, row, rules) ?? "idle";
    return { id: machineIdOf(row, rules), app, address: typeof address === "string" ? address : "", standing };
  });
  return { machines, leftOut };
}

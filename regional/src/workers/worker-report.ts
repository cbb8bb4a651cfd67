/**
 * Serves the report behind the dashboard's page for one worker. The report lists the hosts that have had the worker's
 * name, its agent's findings, and its machines with their health. Any agent of the region can build it, and fetches the
 * findings, version and uptime from the worker's own agent.
 */
import { PatinaClient, serve } from "@patina/api";
import { API, type GivenAnswer } from "@patina/contract";
import type { Daemon } from "@patina/daemon";
import { type EndpointRules, machineIdOf, troubleOf } from "@patina/endpoints";
import { reportedIn } from "@patina/health";
import type { Hono } from "hono";
import { workerColumns } from "../machines/machines.js";
import type { WorkerParts } from "./worker-parts.js";
import { machinesOn } from "./worker-rows.js";

type Report = GivenAnswer<typeof API.getWorkerReport>;

interface Parts {
  readonly daemon: Daemon;
  readonly workers: WorkerParts;
  readonly endpointRules: EndpointRules;
}

const MACHINES_MAX = 500;
/** The list of hosts is limited, because a name that an autoscaling group reuses can have had very many. */
const HOSTS_MAX = 10;
const TIMEOUT_MS = 1000;

export function addWorkerReportRoute(app: Hono, parts: Parts): void {
  serve(app, API.getWorkerReport, async (c) => {
    const worker = c.req.param("name");
    parts.workers.lifeCycle.assertKnown(worker);
    const { name: region } = parts.daemon.database.cluster;
    return { region, worker, ...(await hostsAndFindings(parts, worker)), ...machinesOf(parts, worker) };
  });
}

async function hostsAndFindings(
  { daemon, workers: workerParts }: Parts,
  worker: string,
): Promise<Pick<Report, "hosts" | "reasons" | "findings">> {
  const { workers } = workerParts;
  const apis = new Map(daemon.members().map(({ nodeId, meta }) => [nodeId, meta.api]));
  apis.set(daemon.nodeId, daemon.apiUrl);
  const [reachableNode] = workers.reachableNodesOf(worker);
  const agentStatus = await fetchAgentStatus(reachableNode && apis.get(reachableNode));
  const { monotonicMs } = daemon.now();
  // Hosts that have since been renamed are left out.
  const agents = workers.agentsOf(worker).filter(({ isFormerName }) => isFormerName !== true);
  const hosts = agents.map(({ node, departure }) => {
    const absentMs = absenceMs(workers.absenceOf(node)?.sinceMs, departure?.agoMs, monotonicMs);
    const isReachable = node === reachableNode;
    const timeInStateMs = isReachable ? agentStatus.upMs : absentMs;
    const version = isReachable ? agentStatus.readiness?.version : undefined;
    return {
      node,
      state: workers.stateOf(node),
      forMs: timeInStateMs === undefined ? null : Math.round(timeInStateMs),
      api: apis.get(node) ?? null,
      version: version ?? null,
    };
  });
  // The reachable host comes first, followed by the hosts that went away most recently.
  const orderOf = ({ node, forMs }: (typeof hosts)[number]): number =>
    node === reachableNode ? -1 : (forMs ?? Number.MAX_VALUE);
  return {
    hosts: hosts.sort((a, b) => orderOf(a) - orderOf(b)).slice(0, HOSTS_MAX),
    reasons: agentStatus.readiness?.reasons ?? [],
    findings: reportedIn(agentStatus.readiness ?? {}).map(({ name, severity, text }) => ({ name, severity, text })),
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
  // A machine's health also depends on its host, and on what is `out` of service. The region's name plays no part.
  const { hosts, out } = workers.availability.about(instances, workerColumns(database));
  const healthContext = { region: "", instances, hosts, ...(out && { out }) };
  const machines = found.map(({ app, row }) => {
    const address = row[rules.addressColumn];
    // This is `passing`, the cause of a failure, or `idle` for a machine that is not meant to serve.
    const standing = troubleOf(healthContext, row, rules) ?? "idle";
    return { id: machineIdOf(row, rules), app, address: typeof address === "string" ? address : "", standing };
  });
  return { machines, leftOut };
}

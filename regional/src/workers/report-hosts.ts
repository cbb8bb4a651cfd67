/**
 * Lists the hosts that have had a worker's name, for the dashboard's page about that worker. The running host comes
 * first, followed by those that went away most recently.
 */
import type { API, GivenAnswer } from "@patina/contract";
import type { Workers } from "../machines/workers.js";

type Hosts = GivenAnswer<typeof API.getWorkerReport>["hosts"];

interface Observations {
  /** The worker's reachable agent, if any, and what it has said about itself. */
  readonly running: {
    readonly node: string | undefined;
    readonly upMs: number | undefined;
    readonly version: string | undefined;
  };
  readonly apiByNode: ReadonlyMap<string, string>;
  /** By the monotonic clock. */
  readonly nowMs: number;
}

/** The list of hosts is limited, because a name that an autoscaling group reuses can have had very many. */
const HOSTS_MAX = 10;

export function listHosts(workers: Workers, name: string, { running, apiByNode, nowMs }: Observations): Hosts {
  const describe = (node: string, timeInStateMs: number | undefined, version?: string) => ({
    node,
    state: workers.stateOf(node),
    forMs: timeInStateMs === undefined ? null : Math.round(timeInStateMs),
    api: apiByNode.get(node) ?? null,
    version: version ?? null,
  });

  // Hosts that have since been renamed are left out.
  const agents = workers.agentsOf(name).filter(({ isFormerName }) => isFormerName !== true);
  const first = agents
    .filter(({ node }) => node === running.node)
    .map(({ node }) => describe(node, running.upMs, running.version));
  const others = agents
    .filter(({ node }) => node !== running.node)
    .map(({ node, departure }) => describe(node, absenceMs(workers.absenceOf(node)?.sinceMs, departure?.agoMs, nowMs)))
    .sort((a, b) => (a.forMs ?? Number.MAX_VALUE) - (b.forMs ?? Number.MAX_VALUE));
  return [...first, ...others].slice(0, HOSTS_MAX);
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

/**
 * An agent regularly recomputes which of its region's workers are up, in a "refresh". This class keeps each worker's
 * latest result, and detects which results have changed, so that only those workers' apps have to be read again.
 *
 * A worker is a name such as `iad-2`, which several hosts may use in succession. Each host's agent is a node with its
 * own id. A worker can therefore be up while one of its hosts is absent, and both facts are tracked.
 */
import { isDeepStrictEqual } from "node:util";
import type { Absence, AgentSeen, HostState, WorkersDown } from "@patina/endpoints";
import type { HostAgent } from "./host-agent.js";
import type { RefreshScope } from "./refresh-scope.js";

const NO_ABSENT_HOSTS = "";

interface NodeStates {
  stateOf(node: string): HostState;
  getsTraffic(node: string): boolean;
}

export class WorkerResults {
  /** The workers that are down, each with the reason. */
  readonly down = new Map<string, Absence>();
  /** Each worker's agents, as of the last refresh that included the worker. */
  readonly #byWorker = new Map<string, { readonly agents: readonly AgentSeen[]; readonly wallMs: number }>();
  /** For each worker, its nodes that get no traffic and their states, joined into a string that is easy to compare. */
  readonly #absentHostsByWorker = new Map<string, string>();
  readonly #nextRefresh: RefreshScope;
  readonly #nodes: NodeStates;

  constructor(nextRefresh: RefreshScope, nodes: NodeStates) {
    this.#nextRefresh = nextRefresh;
    this.#nodes = nodes;
  }

  /** Stores the results for the refreshed `workers`, and returns those whose state has changed. */
  store(workers: Iterable<string>, allAgents: readonly AgentSeen[], down: WorkersDown, wallMs: number): string[] {
    const changed: string[] = [];
    for (const [worker, agents] of groupByWorker(workers, allAgents)) {
      if (agents.length === 0) this.#byWorker.delete(worker);
      else this.#byWorker.set(worker, { agents, wallMs });

      // A region remembers every worker that it has ever had. Later refreshes skip those that are no longer members.
      const whyDown = down.get(worker);
      const isDownAndEvicted = whyDown !== undefined && agents.every(({ isEnlisted: isMember }) => !isMember);
      if (agents.length === 0 || isDownAndEvicted) this.#nextRefresh.skipUntilChanged(worker);

      const hasChanged = this.#storeIfChanged(worker, whyDown, this.#describeAbsentHosts(agents));
      if (hasChanged) changed.push(worker);
    }
    return changed;
  }

  #describeAbsentHosts(agents: readonly AgentSeen[]): string {
    return agents
      .flatMap(({ node }) => (this.#nodes.getsTraffic(node) ? [] : `${node} ${this.#nodes.stateOf(node)}`))
      .sort()
      .join();
  }

  #storeIfChanged(worker: string, whyDown: Absence | undefined, absentHosts: string): boolean {
    const hasSameAbsentHosts = absentHosts === (this.#absentHostsByWorker.get(worker) ?? NO_ABSENT_HOSTS);
    if (hasSameAbsentHosts && isDeepStrictEqual(this.down.get(worker), whyDown)) return false;
    if (absentHosts === NO_ABSENT_HOSTS) this.#absentHostsByWorker.delete(worker);
    else this.#absentHostsByWorker.set(worker, absentHosts);
    if (whyDown === undefined) this.down.delete(worker);
    else this.down.set(worker, whyDown);
    return true;
  }

  names(): string[] {
    return [...this.#byWorker.keys()];
  }

  get withAbsentHosts(): Iterable<string> {
    return this.#absentHostsByWorker.keys();
  }

  agentsOf(worker: string, clock: Pick<HostAgent, "now">): readonly AgentSeen[] {
    const snapshot = this.#byWorker.get(worker);
    if (snapshot === undefined) return [];
    const { agents, wallMs } = snapshot;
    return agents.map((agent) => {
      const { departure } = agent;
      if (departure === undefined) return agent;
      // The departure's age was computed at the last refresh, so add the time since then.
      return { ...agent, departure: { ...departure, agoMs: departure.agoMs + clock.now().wallMs - wallMs } };
    });
  }
}

/** Lists the agents of each of these workers. A worker without agents gets an empty list. */
function groupByWorker(workers: Iterable<string>, agents: readonly AgentSeen[]): Map<string, AgentSeen[]> {
  const byWorker = new Map([...workers].map((worker): [string, AgentSeen[]] => [worker, []]));
  for (const agent of agents) if (agent.worker !== undefined) byWorker.get(agent.worker)?.push(agent);
  return byWorker;
}

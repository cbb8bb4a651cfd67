/**
 * Tracks which of the region's workers are up, so that lookups can omit the machines of those that are down. A worker
 * is a name such as `iad-2`, which several hosts may use in succession. Each host's agent is a node with its own id.
 *
 * `refresh` computes the hosts' states from gossip and the replicated records, and the rest of the class reads the
 * result. Gossip is not enough if this agent is "cut off", reaching less than half of its region, because the fault may
 * be its own. The agent then asks the routers which hosts have contacted them recently (a "roll call").
 */
import { isDeepStrictEqual } from "node:util";
import {
  type AgentSeen,
  HOST_STATES,
  type HostState,
  isAgentReachable,
  type NodeAbsence,
  WorkerHealth,
  type WorkersDown,
} from "@patina/endpoints";
import { type AgentFactsSource, gatherAgentFacts } from "./agent-facts.js";
import type { HostAgent, SavedDownNodes, RouterReports } from "./host-agent.js";
import { isDistinctHost, olderNodesOf } from "./older-hosts.js";
import { RefreshSchedule } from "./refresh-schedule.js";
import { RefreshScope } from "./refresh-scope.js";
import { WorkerResults } from "./worker-results.js";

type Inputs = AgentFactsSource & Pick<HostAgent, "log" | "now" | "onEvent">;

const LOGGED_MAX = 100;

export class Workers {
  readonly #daemon: Inputs;
  readonly #routerReports: Pick<RouterReports, "recentlySeenAgents">;
  /** Remembers across restarts which nodes are definitely down. */
  readonly #savedDownNodes: SavedDownNodes;
  /** Decides each node's state from the facts about its agent. */
  readonly #health: WorkerHealth;
  /** Selects the workers that a refresh covers. A region remembers all past workers, so unchanged ones are skipped. */
  readonly #scope: RefreshScope;
  /** Calls `refresh` soon after gossip or the records change, and while a state may time out. */
  readonly #schedule: RefreshSchedule;
  /** Keeps each worker's latest result, including those of the workers that a refresh skips. */
  readonly #results: WorkerResults;
  readonly #listeners = new Set<(workers: readonly string[]) => void>();
  readonly #cutOffListeners = new Set<() => void>();
  #isReplaced = false;

  constructor(
    daemon: Inputs,
    routerReports: Pick<RouterReports, "recentlySeenAgents">,
    savedDownNodes: SavedDownNodes,
  ) {
    this.#daemon = daemon;
    this.#routerReports = routerReports;
    this.#savedDownNodes = savedDownNodes;
    this.#health = new WorkerHealth(savedDownNodes.read());
    this.#scope = new RefreshScope(daemon);
    this.#schedule = new RefreshSchedule(this.#scope, () => this.refresh());
    this.#results = new WorkerResults(this.#scope, this);
  }

  start(): void {
    this.#schedule.listenTo(this.#daemon);
    this.#scope.includeAll();
    this.refresh();
  }

  /** Refreshes the states if something has changed or may have timed out. Call it every second. */
  tick(): void {
    this.#schedule.tick(this.down, this.#health);
  }

  /** Recomputes the hosts' states, and notifies the listeners of changes. */
  refresh(): void {
    const { monotonicMs: nowMs, wallMs } = this.#daemon.now();
    this.#schedule.cancelTimer();

    // 1. Choose the workers to look at, and gather the facts about their agents.
    const selection = this.#scope.beginRefresh();
    const { agents, isSelfReplaced, memberCount } = gatherAgentFacts(this.#daemon, selection, wallMs);
    this.#isReplaced = isSelfReplaced;
    this.#schedule.memberCount = memberCount; // A large region batches its refreshes.

    // 2. Decide which workers are down.
    const before = { cutOffSinceMs: this.cutOffSinceMs, hasRollCall: this.hasRollCall };
    const down = this.#findDownWorkers(agents, nowMs);
    const changed = this.#results.store(selection.workers, agents, down, wallMs);

    // 3. Report what has changed.
    if (changed.length > 0) {
      const workers = changed.slice(0, LOGGED_MAX);
      this.#daemon.log.info({ workers, down: this.down.size }, "workers went down or returned");
      for (const listener of this.#listeners) listener(changed);
    }
    if (before.cutOffSinceMs !== this.cutOffSinceMs || before.hasRollCall !== this.hasRollCall)
      for (const listener of this.#cutOffListeners) listener();
  }

  /** Returns the workers that are down. Also saves the nodes that are definitely down, if that list has changed. */
  #findDownWorkers(agents: readonly AgentSeen[], nowMs: number): WorkersDown {
    const definitelyDownBefore = this.#health.definitelyDownNodes;
    const agentsHeardByRouters = () => this.#routerReports.recentlySeenAgents();
    const down = this.#health.evaluate(agents, nowMs, agentsHeardByRouters);
    const definitelyDown = this.#health.definitelyDownNodes;
    if (!isDeepStrictEqual(definitelyDownBefore, definitelyDown)) this.#savedDownNodes.save(definitelyDown);
    return down;
  }

  /** Calls the listener with the workers that went down or returned. */
  onChanged(listener: (workers: readonly string[]) => void): void {
    this.#listeners.add(listener);
  }

  // Queries about any worker or node.

  get down(): WorkersDown {
    return this.#results.down;
  }

  /** The worker names with at least one host that is not up. The worker itself may still be up on another host. */
  get withAbsentHosts(): Iterable<string> {
    return this.#results.withAbsentHosts;
  }

  /** Returns when this agent lost contact with the node, or undefined if the node is not absent. */
  absenceOf(node: string): NodeAbsence | undefined {
    return this.#health.absenceOf(node);
  }

  /** Returns the node's state, which is `gone` for a node that the region does not know. */
  stateOf(node: string): HostState {
    return this.#health.stateOf(node) ?? "gone";
  }

  /** Whether the node is in a state in which its machines can be healthy. */
  getsTraffic(node: string): boolean {
    const { workers, owners } = this.#daemon.database;
    const state = this.stateOf(node);
    if (HOST_STATES[state].traffic !== "yes") return false;
    if (state !== "doubted") return true;
    // A `doubted` host is unreachable, but keeps its traffic because the fault may be at this agent. The exception is a
    // host whose worker name this agent has taken over: lookups must not list both hosts' machines.
    const sharesOurName = workers.all().get(node) === owners.self.worker;
    return !sharesOurName;
  }

  /** Every name that an agent has or had. */
  names(): string[] {
    return this.#results.names();
  }

  /** The agents that have or had this worker's name. */
  agentsOf(worker: string): readonly AgentSeen[] {
    return this.#results.agentsOf(worker, this.#daemon);
  }

  /** The nodes that have this worker's name now. */
  nodesOf(worker: string): string[] {
    return this.agentsOf(worker).flatMap(({ node, isFormerName }) => (isFormerName === true ? [] : node));
  }

  /** The nodes with this worker name whose agents are reachable. */
  reachableNodesOf(worker: string): string[] {
    return this.agentsOf(worker).flatMap((agent) => (isAgentReachable(agent) ? agent.node : []));
  }

  // Queries about this agent.

  /** True if this agent was removed, and a new host has taken its worker name. */
  get isReplaced(): boolean {
    return this.#isReplaced;
  }

  /** The nodes of the older hosts, which got this agent's worker name before this agent did. */
  get olderNodes(): readonly string[] {
    const { database, nodeId } = this.#daemon;
    return olderNodesOf(this.#daemon, nodeId, database.owners.self.worker);
  }

  /** The node of an older host that still holds this agent's worker name, if there is one. */
  get olderNameHolder(): string | undefined {
    return this.#health.nameHolderAmong(this.olderNodes);
  }

  /** Whether this host differs from the earlier hosts with its worker name, rather than being one with a new disk. */
  get isDistinct(): boolean {
    return isDistinctHost(this.#daemon);
  }

  /** Since when this agent has been "cut off": able to reach less than half of its region. Undefined if it is not. */
  get cutOffSinceMs(): number | undefined {
    return this.#health.minoritySinceMs;
  }

  /** Whether this agent is cut off, but knows from the roll call which hosts are up, so its lookups remain usable. */
  get hasRollCall(): boolean {
    return this.#health.hasRollCall;
  }

  /** Calls the listener when `cutOffSinceMs` or `hasRollCall` changes. */
  onCutOffChanged(listener: () => void): void {
    this.#cutOffListeners.add(listener);
  }
}

/**
 * A snapshot of the state of this cluster's members and backup, built only from what the agent already knows. It
 * combines the roster (the members recorded in the database) with their liveness from gossip, and gives each a display
 * name. It is the basis of the cluster report for the dashboard, and of the metric `patina_conditions`. A member is
 * `unwell` if it is `dead`, `stopped`, or running but not ready (`behind`).
 */
import { hlcToMs, isUpFor } from "@patina/base";
import type { Daemon } from "@patina/daemon";
import { GLOBAL, shellWord, trafficOfHost, type WorkerTraffic } from "@patina/health";
import type { ClusterReport, WorkerState } from "../overview-documents.ts";

/** The most unwell members that a summary names. The rest are only counted. */
const UNWELL_MAX = 20;
/** Maps gossip's states to those of a report. `alive` has no entry, because `stateOfRunning` refines it. */
const STATES: Readonly<Record<string, WorkerState>> = { suspect: "suspect", left: "stopped", dead: "dead" };
const UNWELL: ReadonlySet<WorkerState> = new Set(["dead", "stopped", "behind"]);

interface Absence {
  /** How long the member has been gone. */
  forMs?: number;
  /** The running host that has taken its name. */
  successor?: string;
  /** The command that removes it, if its name alone does not identify it. */
  removal?: string;
  /** How lookups treat its machines. */
  traffic?: string;
}

export class Roster {
  /** Each member's state, by node id. */
  readonly states = new Map<string, WorkerState>();
  readonly #daemon: Daemon;
  readonly #gossipMembers: Map<string, { readonly state: string; readonly api: string }>;

  constructor(daemon: Daemon, stateOfRunning: (node: string) => WorkerState) {
    const { database, nodeId, apiUrl } = daemon;
    this.#daemon = daemon;
    this.#gossipMembers = new Map(
      daemon.members().map(({ nodeId: node, state, meta }) => [node, { state, api: meta.api }]),
    );
    this.#gossipMembers.set(nodeId, { state: "alive", api: apiUrl });
    // A recorded member that gossip does not know counts as dead.
    for (const node of [nodeId, ...database.members.roster()]) {
      const gossipState = this.#gossipMembers.get(node)?.state ?? "dead";
      this.states.set(node, STATES[gossipState] ?? stateOfRunning(node));
    }
  }

  /** The API URLs of the members that are alive, by node id. */
  get running(): Map<string, string> {
    return new Map(
      [...this.#gossipMembers].flatMap(([node, { state, api }]) => (isUpFor("work", state) ? [[node, api]] : [])),
    );
  }

  /** The API of every member, running or not. Undefined for a member that gossip does not know. */
  get apis(): (string | undefined)[] {
    return [...this.states.keys()].map((node) => this.#gossipMembers.get(node)?.api);
  }

  /**
   * A member's worker name, with its node and address if the name is not unique. Without a name, its address or node
   * id.
   */
  nameOf(node: string): string {
    const name = this.#daemon.database.workers.all().get(node);
    if (name === undefined) return this.#addressOf(node) ?? node.slice(0, 8);
    return this.#othersWithSameName(node).length === 0 ? name : `${name} (${this.#describeNode(node)})`;
  }

  /** Counts the members by state, and names the unwell ones. `reasonsOf` says why a member is `behind`. */
  summary(
    reasonsOf: (node: string) => readonly string[] | undefined,
    workerTraffic?: (worker: string) => WorkerTraffic,
  ): Pick<ClusterReport, "by" | "workers" | "unwell" | "checkpoints"> {
    const workers: Partial<Record<WorkerState, number>> = {};
    for (const state of this.states.values()) workers[state] = (workers[state] ?? 0) + 1;
    const unwell = [...this.states]
      .filter(([, state]) => UNWELL.has(state))
      .slice(0, UNWELL_MAX)
      .map(([node, state]) => ({
        worker: this.nameOf(node),
        state,
        ...(state === "behind" ? { reasons: reasonsOf(node) ?? [] } : this.#describeAbsence(node, workerTraffic)),
      }));
    return { by: this.nameOf(this.#daemon.nodeId), workers, unwell, checkpoints: this.#checkpoints() };
  }

  #describeAbsence(node: string, workerTraffic?: (worker: string) => WorkerTraffic): Absence {
    const { database } = this.#daemon;
    const departure = database.members.departure(node);
    const sameName = this.#othersWithSameName(node);
    const successor = sameName.find((other) => isUpFor("work", this.#gossipMembers.get(other)?.state));
    const worker = database.workers.all().get(node);
    const name = shellWord(worker ?? "");
    // A router without a unique name must be removed by its node id. The command does not accept the `HOST:PORT` that
    // is shown for it.
    const needsNode = database.cluster.name === GLOBAL && (sameName.length > 0 || !database.workers.all().has(node));
    const absence: Absence = {};
    const traffic = worker === undefined ? undefined : workerTraffic && trafficOfHost(workerTraffic(worker), node);
    if (traffic !== undefined) absence.traffic = traffic;
    if (departure) absence.forMs = Math.max(0, Math.round(this.#daemon.now().wallMs - hlcToMs(departure.hlc)));
    if (successor !== undefined) absence.successor = this.#describeNode(successor);
    if (needsNode) absence.removal = `patina workers remove ${node.slice(0, 8)} --global`;
    else if (sameName.length > 0)
      absence.removal = `patina workers remove ${name} --former --region ${database.cluster.name}`;
    return absence;
  }

  #othersWithSameName(node: string): string[] {
    const { workers } = this.#daemon.database;
    const name = workers.all().get(node);
    return name === undefined
      ? []
      : workers.nodesNamed(name).filter((other) => other !== node && this.states.has(other));
  }

  #addressOf(node: string): string | undefined {
    return this.#gossipMembers.get(node)?.api.replace(/^\w+:\/\//, "");
  }

  #describeNode(node: string): string {
    const address = this.#addressOf(node);
    return `node ${node.slice(0, 8)}${address === undefined ? "" : ` at ${address}`}`;
  }

  #checkpoints(): ClusterReport["checkpoints"] {
    const { config, database, checkpointWaitingMs: waitingMs } = this.#daemon;
    if (config.checkpoint === undefined) return null;
    const testRestore = database.checkpoints.list().find(({ level }) => level === "verified");
    return {
      ageMs: this.#daemon.checkpointAgeMs,
      provedAgeMs:
        testRestore === undefined ? null : Math.max(0, Math.round(this.#daemon.now().wallMs - testRestore.atMs)),
      ...(waitingMs !== undefined && { waitingMs }),
    };
  }
}

/**
 * Tells apart hosts that have used the same worker name, such as a dead host and its replacement. Each host has its own
 * node id. Commands such as `patina status` use this to label hosts and to suggest a safe removal command. Simply
 * advising the operator to remove the worker name would also delete the replacement's rows.
 */
import { PatinaClient } from "@patina/api/client";
import { type Answer, API } from "@patina/contract";
import { shellWord, trafficOfHost, type WorkerTraffic } from "@patina/health";
import type { FleetAgent } from "@patina/operator";

const TIMEOUT_MS = 3000;
/** A host in one of these states is running, or is about to be. */
const RUNNING_STATES: readonly string[] = ["up", "waiting", "catching-up", "restarting"];
/** A host in one of these states is not expected to return. */
const GONE_STATES: readonly string[] = ["gone", "removed"];

/** One worker name, with the state of its `agent` overall, and of each of the `hosts` that have used the name. */
type Worker = Pick<Answer<typeof API.getWorker>, "worker" | "agent" | keyof WorkerTraffic>;

/** One host: its worker name, its node id and its URL. */
interface WorkerNode {
  readonly worker: string;
  readonly node: string;
  readonly api: string | null;
}

/** Lists a worker's hosts for `workers list`. Returns "" unless the name has several hosts that are not gone. */
export function hostsText({ hosts = [] }: Worker): string {
  const expected = hosts.filter(({ state }) => !GONE_STATES.includes(state));
  return expected.length < 2 ? "" : expected.map(({ node, state }) => `${node.slice(0, 8)} ${state}`).join(", ");
}

export class WorkerHostIndex {
  readonly #nodes: readonly WorkerNode[];
  readonly #workers: ReadonlyMap<string, Worker>;

  constructor(nodes: readonly WorkerNode[] = [], workers: readonly Worker[] = []) {
    this.#nodes = nodes;
    this.#workers = new Map(workers.map((it) => [it.worker, it]));
  }

  /** Loads the index from the first agent that responds. It is empty if none responds, or if the agent is a router. */
  static async fetchFrom(agents: readonly Pick<FleetAgent, "api">[]): Promise<WorkerHostIndex> {
    for (const { api } of agents) {
      const client = new PatinaClient(api, { timeoutMs: TIMEOUT_MS });
      try {
        const answer = await client.callIfRouteExists(API.listWorkers, { query: { details: true } });
        return new WorkerHostIndex(answer?.workers, answer?.details);
      } catch {
        // The command reports this agent elsewhere.
      }
    }
    return new WorkerHostIndex();
  }

  /** Returns the nodes that have advertised this API URL, optionally only those with the given worker name. */
  nodesAt(api: string, worker?: string): string[] {
    const atUrl = this.#nodes.filter((it) => it.api === api);
    return atUrl.filter((it) => worker === undefined || it.worker === worker).map(({ node }) => node);
  }

  /**
   * Whether an operator has removed every host at this URL. A fleet file may still list such a host, which must not be
   * reported as unreachable.
   */
  isRemoved(api: string): boolean {
    const nodes = this.#nodes.filter((it) => it.api === api);
    const stateOf = ({ worker, node }: WorkerNode): string | undefined =>
      this.#workers.get(worker)?.hosts?.find((host) => host.node === node)?.state;
    return nodes.length > 0 && nodes.every((it) => stateOf(it) === "removed");
  }

  /** Returns `name`, followed by the node id and address if another host has used the same worker name. */
  label(name: string, node: string | undefined): string {
    const entry = this.#nodes.find((it) => it.node === node);
    const wasNameReused = this.#nodes.some((it) => it.worker === entry?.worker && it !== entry);
    return entry !== undefined && wasNameReused ? `${name} (${describeNode(entry)})` : name;
  }

  /** How the lookups of the agent that supplied this index treat the node's machines. */
  trafficOf(node: string): string | undefined {
    const worker = this.#workers.get(this.#nodes.find((it) => it.node === node)?.worker ?? "");
    return worker && trafficOfHost(worker, node);
  }

  /** Returns the node of a worker whose address the agent has not learned since its start. */
  nodeWithoutAddress(worker: string): string | undefined {
    return this.#nodes.find((it) => it.worker === worker && it.api === null)?.node;
  }

  /** Describes another running host that has this node's worker name. Returns undefined if there is none. */
  successorOf(node: string): string | undefined {
    const { worker = "" } = this.#nodes.find((it) => it.node === node) ?? {};
    const { hosts = [] } = this.#workers.get(worker) ?? {};
    const others = this.#nodes.filter((it) => it.worker === worker && it.node !== node);
    const present = others.find((it) =>
      hosts.some((host) => host.node === it.node && RUNNING_STATES.includes(host.state)),
    );
    return present && describeNode(present);
  }

  /**
   * Returns the command that removes this node. If another host has the same worker name and is not gone for good, the
   * command includes `--former`, which spares that host even if it is down.
   */
  removalCommand(node: string, region: string): string | undefined {
    const worker = this.#nodes.find((it) => it.node === node)?.worker;
    if (worker === undefined) return undefined;
    const { hosts = [] } = this.#workers.get(worker) ?? {};
    const hasOtherHost = hosts.some((it) => it.node !== node && !GONE_STATES.includes(it.state));
    const former = hasOtherHost ? " --former" : "";
    return worker && `patina workers remove ${shellWord(worker)}${former} --region ${region}`;
  }
}

function describeNode({ node, api }: WorkerNode): string {
  return `node ${node.slice(0, 8)}${api !== null && URL.canParse(api) ? ` at ${new URL(api).host}` : ""}`;
}

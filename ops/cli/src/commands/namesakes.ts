/** Tells apart the hosts of one worker's name in messages. Advice to remove such a name would delete the rows of its present host. */
import { PatinaClient } from "@patina/api/client";
import { type Answer, API } from "@patina/contract";
import type { FleetAgent } from "@patina/operator";

const TIMEOUT_MS = 3000;
/** A host in these states runs, or will in a moment. */
const PRESENT: readonly string[] = ["up", "waiting", "catching-up", "restarting"];
/** A host in these states is no longer expected. */
const ENDED: readonly string[] = ["gone", "removed"];

type Worker = Pick<Answer<typeof API.getWorker>, "worker" | "agent" | "hosts">;

interface Named {
  readonly worker: string;
  readonly node: string;
  readonly api: string | null;
}

/** For `workers list`. Empty unless several hosts of the name are expected. */
export function hostsText({ hosts = [] }: Worker): string {
  const expected = hosts.filter(({ state }) => !ENDED.includes(state));
  return expected.length < 2 ? "" : expected.map(({ node, state }) => `${node.slice(0, 8)} ${state}`).join(", ");
}

export class Namesakes {
  readonly #named: readonly Named[];
  readonly #workers: ReadonlyMap<string, Worker>;

  constructor(named: readonly Named[] = [], workers: readonly Worker[] = []) {
    this.#named = named;
    this.#workers = new Map(workers.map((it) => [it.worker, it]));
  }

  /** As the first agent that answers knows them. A router knows none. */
  static async at(agents: readonly Pick<FleetAgent, "api">[]): Promise<Namesakes> {
    for (const { api } of agents) {
      const client = new PatinaClient(api, { timeoutMs: TIMEOUT_MS });
      try {
        const answer = await client.callIfThere(API.listWorkers, { query: { details: true } });
        return new Namesakes(answer?.workers, answer?.details);
      } catch {
        // The command reports this agent elsewhere.
      }
    }
    return new Namesakes();
  }

  /** The nodes that have announced this API, and if `worker` is given, under that name. */
  nodesAt(api: string, worker?: string): string[] {
    return this.#named.flatMap((it) => (it.api === api && (worker ?? it.worker) === it.worker ? it.node : []));
  }

  /** A file of agents goes on listing a worker that an operator has removed. Its silence is no fault. */
  isRemoved(api: string): boolean {
    const named = this.#named.filter((it) => it.api === api);
    const stateOf = ({ worker, node }: Named): string | undefined =>
      this.#workers.get(worker)?.hosts?.find((host) => host.node === node)?.state;
    return named.length > 0 && named.every((it) => stateOf(it) === "removed");
  }

  /** `name`, with the node and the address if another host has or had its worker's name. */
  label(name: string, node: string | undefined): string {
    const own = this.#named.find((it) => it.node === node);
    const isShared = this.#named.some((it) => it.worker === own?.worker && it !== own);
    return own !== undefined && isShared ? `${name} (${placeOf(own)})` : name;
  }

  /** Describes another host that runs with this node's name. Undefined without one. */
  successorOf(node: string): string | undefined {
    const { worker = "" } = this.#named.find((it) => it.node === node) ?? {};
    const { agent, hosts } = this.#workers.get(worker) ?? {};
    const others = this.#named.filter((it) => it.worker === worker && it.node !== node);
    // An agent of 0.3.0 does not say which host runs.
    if (hosts === undefined) return others.length > 0 && agent === "running" ? "another host" : undefined;
    const present = others.find((it) => hosts.some((host) => host.node === it.node && PRESENT.includes(host.state)));
    return present && placeOf(present);
  }

  /** The command that removes this node of a region's worker, and leaves another host of its name alone, even one that is down. */
  removal(node: string, region: string): string | undefined {
    const worker = this.#named.find((it) => it.node === node)?.worker;
    const { hosts = [] } = this.#workers.get(worker ?? "") ?? {};
    const isShared = hosts.some((it) => it.node !== node && !ENDED.includes(it.state));
    const former = isShared || this.successorOf(node) !== undefined ? " --former" : "";
    return worker && `patina workers remove ${worker}${former} --region ${region}`;
  }
}

function placeOf({ node, api }: Named): string {
  return `node ${node.slice(0, 8)}${api !== null && URL.canParse(api) ? ` at ${new URL(api).host}` : ""}`;
}

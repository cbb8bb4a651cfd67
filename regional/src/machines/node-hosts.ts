/** Where the workers themselves are, for Consul's clients: a container's address is not its node's. */
import type { Daemon } from "@patina/daemon";
import { type DownWorkers, type MachineRow, parseAddress } from "@patina/endpoints";
import { WORKERS_TABLE_NAME } from "@patina/database";

export class NodeHosts {
  readonly #daemon: Pick<Daemon, "members" | "onEvent" | "store">;
  readonly #hosts = new Map<string, string>();
  /** Nothing is learned before the first question. */
  #isAsked = false;

  /** `onChanged` gets a worker that has moved, or is heard of for the first time. */
  constructor(
    daemon: Pick<Daemon, "members" | "onEvent" | "store">,
    ownAddress: string,
    onChanged: (worker: string) => void,
  ) {
    this.#daemon = daemon;
    const own = parseAddress(ownAddress)?.host;
    if (own !== undefined) this.#hosts.set(daemon.store.owners.self.worker, own);
    daemon.onEvent((event) => {
      const isNamed = event.kind === "changed" && event.rows.some(({ table }) => table === WORKERS_TABLE_NAME);
      if (!this.#isAsked || !(isNamed || event.kind === "member")) return;
      for (const worker of this.#learn(event.kind === "member" ? [event.member] : daemon.members())) onChanged(worker);
    });
  }

  /** By worker, for those with a machine at another address. `hosts` has the columns that name workers. */
  of(machines: readonly MachineRow[], hosts: DownWorkers, addressColumn: string): Record<string, string> | undefined {
    if (!this.#isAsked) this.#learn(this.#daemon.members());
    this.#isAsked = true;
    const found = new Map<string, string>();
    for (const column of Object.keys(hosts)) {
      for (const { [column]: worker, [addressColumn]: address } of machines) {
        const host = typeof worker === "string" && !found.has(worker) ? this.#hosts.get(worker) : undefined;
        if (host !== undefined && !`${String(address)}:`.startsWith(`${host}:`)) found.set(String(worker), host);
      }
    }
    return found.size === 0 ? undefined : Object.fromEntries(found);
  }

  /** A silent member keeps its worker's address, unless another host has that name. Returns the workers that have changed. */
  #learn(members: ReturnType<Daemon["members"]>): string[] {
    const [hosts, { workers, owners }] = [this.#hosts, this.#daemon.store];
    return members.flatMap(({ nodeId, address, state }) => {
      const [worker, host] = [workers.all().get(nodeId), parseAddress(address)?.host];
      if (worker === undefined || host === undefined || hosts.get(worker) === host) return [];
      if (hosts.has(worker) && (state !== "alive" || worker === owners.self.worker)) return [];
      hosts.set(worker, host);
      return worker;
    });
  }
}

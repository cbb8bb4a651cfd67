/**
 * Tracks each worker's own host address, taken from the gossip address of its agent. The Consul API reports a node's
 * address separately from a service's address, and the two differ when a machine is a container with its own IP
 * address. `RegionParts` therefore sends these addresses along with an app's machines.
 */
import { isUpFor } from "@patina/base";
import type { Daemon } from "@patina/daemon";
import { type DownWorkers, type MachineRow, parseAddress } from "@patina/endpoints";
import { WORKERS_TABLE_NAME } from "@patina/database";

export class WorkerAddresses {
  readonly #daemon: Pick<Daemon, "members" | "onEvent" | "database">;
  /** The IP address or host name of each worker, without a port. */
  readonly #hosts = new Map<string, string>();
  /** Tracking starts only with the first call of `of`. */
  #isTracking = false;

  /** `onChanged` is called with a worker whose address has changed, or has become known. */
  constructor(
    daemon: Pick<Daemon, "members" | "onEvent" | "database">,
    ownAddress: string,
    onChanged: (worker: string) => void,
  ) {
    this.#daemon = daemon;
    const own = parseAddress(ownAddress)?.host;
    if (own !== undefined) this.#hosts.set(daemon.database.owners.self.worker, own);
    daemon.onEvent((event) => {
      const haveNamesChanged = event.kind === "changed" && event.rows.some(({ table }) => table === WORKERS_TABLE_NAME);
      if (!this.#isTracking || !(haveNamesChanged || event.kind === "member")) return;
      for (const worker of this.#learn(event.kind === "member" ? [event.member] : daemon.members())) onChanged(worker);
    });
  }

  /**
   * Returns the addresses of the workers that have a machine at a different address from their own, or undefined if
   * there are none. Only the keys of `hosts` are used, which are the columns that hold a worker name.
   */
  of(machines: readonly MachineRow[], hosts: DownWorkers, addressColumn: string): Record<string, string> | undefined {
    if (!this.#isTracking) this.#learn(this.#daemon.members());
    this.#isTracking = true;
    const found = new Map<string, string>();
    for (const column of Object.keys(hosts)) {
      for (const { [column]: worker, [addressColumn]: address } of machines) {
        const host = typeof worker === "string" && !found.has(worker) ? this.#hosts.get(worker) : undefined;
        // The colons make the comparison match the whole host, whether or not the address has a port.
        if (host !== undefined && !`${String(address)}:`.startsWith(`${host}:`)) found.set(String(worker), host);
      }
    }
    return found.size === 0 ? undefined : Object.fromEntries(found);
  }

  /**
   * Records the members' addresses, and returns the workers whose address has changed. Only a live member can replace a
   * known address, so that a dead host does not override the host that has taken over its name.
   */
  #learn(members: ReturnType<Daemon["members"]>): string[] {
    const hosts = this.#hosts;
    const { workers, owners } = this.#daemon.database;
    return members.flatMap(({ nodeId, address, state }) => {
      const worker = workers.all().get(nodeId);
      const host = parseAddress(address)?.host;
      if (worker === undefined || host === undefined || hosts.get(worker) === host) return [];
      if (hosts.has(worker) && (!isUpFor("work", state) || worker === owners.self.worker)) return [];
      hosts.set(worker, host);
      return worker;
    });
  }
}

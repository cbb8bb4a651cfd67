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
  readonly #addressByWorker = new Map<string, string>();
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
    if (own !== undefined) this.#addressByWorker.set(daemon.database.owners.self.worker, own);
    daemon.onEvent((event) => {
      if (!this.#isTracking) return;
      if (event.kind === "member") {
        for (const worker of this.#learn([event.member])) onChanged(worker);
      } else if (event.kind === "changed" && event.rows.some(({ table }) => table === WORKERS_TABLE_NAME)) {
        for (const worker of this.#learn(daemon.members())) onChanged(worker);
      }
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
        if (typeof worker !== "string" || found.has(worker)) continue;
        const host = this.#addressByWorker.get(worker);
        if (host === undefined) continue;
        // With the colons, the host `10.0.0.1` matches `10.0.0.1` and `10.0.0.1:80`, but not `10.0.0.12`.
        const isAtHostAddress = `${String(address)}:`.startsWith(`${host}:`);
        if (!isAtHostAddress) found.set(worker, host);
      }
    }
    return found.size === 0 ? undefined : Object.fromEntries(found);
  }

  /**
   * Records the members' addresses, and returns the workers whose address has changed. Only a live member can replace a
   * known address, so that a dead host does not override the host that has taken over its name.
   */
  #learn(members: ReturnType<Daemon["members"]>): string[] {
    const hosts = this.#addressByWorker;
    const { workers, owners } = this.#daemon.database;
    return members.flatMap(({ nodeId, address, state }) => {
      const worker = workers.all().get(nodeId);
      const host = parseAddress(address)?.host;
      if (worker === undefined || host === undefined) return [];
      if (hosts.get(worker) === host) return [];
      const mayReplace = isUpFor("work", state) && worker !== owners.self.worker;
      if (hosts.has(worker) && !mayReplace) return [];
      hosts.set(worker, host);
      return worker;
    });
  }
}

/**
 * Tracks each worker's address, which is its agent's gossip address without the port. The Consul API reports a node's
 * address separately from a service's address. The two differ if a machine is a container with its own IP address, so
 * an app's state includes the workers' addresses.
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
        for (const worker of this.#recordAddresses([event.member])) onChanged(worker);
      } else if (event.kind === "changed" && event.rows.some(({ table }) => table === WORKERS_TABLE_NAME)) {
        for (const worker of this.#recordAddresses(daemon.members())) onChanged(worker);
      }
    });
  }

  /**
   * Returns the address of each worker that has a machine at a different address, or undefined if no worker does. For a
   * machine at 172.17.0.2 on the worker iad-1 at 10.0.0.1, the result is `{ "iad-1": "10.0.0.1" }`.
   */
  of(
    machines: readonly MachineRow[],
    downByColumn: DownWorkers,
    addressColumn: string,
  ): Record<string, string> | undefined {
    if (!this.#isTracking) this.#recordAddresses(this.#daemon.members());
    this.#isTracking = true;
    const found = new Map<string, string>();
    // `downByColumn` has a key for each column that names a machine's worker. Which workers are down is irrelevant.
    for (const column of Object.keys(downByColumn)) {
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

  /** Records the members' addresses, and returns the workers whose address has changed. */
  #recordAddresses(members: ReturnType<Daemon["members"]>): string[] {
    const addressByWorker = this.#addressByWorker;
    const { workers, owners } = this.#daemon.database;
    return members.flatMap(({ nodeId, address, state }) => {
      const worker = workers.all().get(nodeId);
      const host = parseAddress(address)?.host;
      if (worker === undefined || host === undefined) return [];
      if (addressByWorker.get(worker) === host) return [];
      // Only a responding member may replace a known address. Otherwise, a dead host could overwrite the address of the
      // host that has taken over its worker name. This agent's own address never changes.
      const mayReplace = isUpFor("work", state) && worker !== owners.self.worker;
      if (addressByWorker.has(worker) && !mayReplace) return [];
      addressByWorker.set(worker, host);
      return worker;
    });
  }
}

/**
 * Keeps a worker's lists from going back in time when it switches to restored data. The restore command copies the
 * leased rows some seconds before its commit. Each worker carries its own later changes over, but those reach its peers
 * only when they have reconnected. Until then, a peer would list machines that have stopped since the copy.
 *
 * An agent therefore remembers which of its peers' leases and rows have changed last, and hands their state to the next
 * agent of its process. That agent's lists prefer this state until it has caught up with the lease's worker. Nothing is
 * written, because only that worker knows whether the state is final.
 */
import { type ChangedRow, isUpFor } from "@patina/base";
import type { Daemon } from "@patina/daemon";
import { NO_WORKER, type RegistrarState, rowPrefix } from "@patina/endpoints";
import { everySeconds, type Stop } from "@patina/system";
import { LRUCache } from "lru-cache";
import { type Instance, isStarted, readInstance } from "./instances.ts";
import type { MachineAvailability } from "./machine-availability.ts";
import { workerColumn } from "./machines.ts";

/** How many changes are remembered. Clients wait while their rows are read. */
export const LATE_CHANGES_MAX = 2000;
/** How long the state is used for a worker that does not reconnect. */
export const LATE_STATE_SECONDS_MAX = 30;

/** `row` and `app` are undefined if the machine was deleted. */
interface LateMachine {
  readonly row: Instance | undefined;
  readonly app: string | undefined;
  readonly worker: string;
}

/** What an agent knew of its peers' leases when it closed. */
export interface LateState {
  readonly generation: number;
  /** By id. Some of them may not be leased. */
  readonly machines: ReadonlyMap<string, LateMachine>;
  /** All leases of each worker whose leases have changed. */
  readonly leases: ReadonlyMap<string, readonly RegistrarState[]>;
}

type Agent = Pick<Daemon, "database" | "replica" | "onEvent" | "hasKeptLeasedRows" | "members" | "hasCaughtUpWith"> & {
  readonly log: Pick<Daemon["log"], "warn">;
};

export class LateLeases {
  readonly #daemon: Agent;
  readonly #availability: Pick<MachineAvailability, "setLateLeases">;
  readonly #recent = new LRUCache<string, ChangedRow>({ maxSize: LATE_CHANGES_MAX, sizeCalculation: () => 1 });
  readonly #listeners = new Set<(app: string | undefined) => void>();
  /** The previous agent's state. An entry is dropped as soon as the new generation has a write of its own. */
  readonly #machines = new Map<string, LateMachine & { readonly owner: string }>();
  #leases: LateState["leases"] = new Map();
  #seconds = 0;
  #stopTicking: Stop | undefined;

  constructor(daemon: Agent, availability: Pick<MachineAvailability, "setLateLeases">, before?: LateState) {
    this.#daemon = daemon;
    this.#availability = availability;
    const { generation } = daemon.database.cluster;
    // A restore in between may have reverted the leased rows on purpose.
    if (before?.generation === generation - 1 && daemon.hasKeptLeasedRows) {
      this.#setLeases(before.leases);
      for (const [id, machine] of before.machines) {
        const owner = this.#ownerOfLease(id, machine);
        if (owner !== undefined) this.#machines.set(id, { ...machine, owner });
      }
      this.#stopTicking = everySeconds(1, () => this.tick());
    }
    daemon.onEvent((event) => {
      if (event.kind === "changed") for (const row of event.rows) this.#onChanged(row, event.source === "remote");
    });
  }

  close(): void {
    this.#stopTicking?.();
  }

  /** Drops the state of the workers whose own changes have arrived. It runs every second, while any state is left. */
  tick(): void {
    const isOverdue = ++this.#seconds >= LATE_STATE_SECONDS_MAX;
    const owners = new Set([...this.#leases.keys(), ...this.#machines.values().map(({ owner }) => owner)]);
    const done = new Set(owners.values().filter((owner) => isOverdue || this.#hasCaughtUpWith(owner)));
    if (done.size === owners.size) this.close();
    if (done.size === 0) return;
    for (const [id, { owner }] of this.#machines) if (done.has(owner)) this.#machines.delete(id);
    this.#setLeases(new Map([...this.#leases].filter(([owner]) => !done.has(owner))));
    this.#notify(undefined);
  }

  /** The listener is called with an app whose corrections have changed, or with undefined for all. */
  onChanged(listener: (app: string | undefined) => void): void {
    this.#listeners.add(listener);
  }

  /** Returns the app's machines with the late changes applied, and the started ones first. */
  corrected(app: string, machines: readonly Instance[]): readonly Instance[] {
    if (this.#machines.size === 0) return machines;
    const unchanged = machines.filter(({ id }) => !this.#machines.has(String(id)));
    const late = [...this.#machines.values()].flatMap((it) => (it.app === app && it.row !== undefined ? [it.row] : []));
    return [...late.filter(isStarted), ...unchanged, ...late.filter((row) => !isStarted(row))];
  }

  /** Undefined unless the agent is closing for a restore, and its database, which may be damaged, can be read. */
  handOver(): LateState | undefined {
    try {
      return this.#daemon.replica.is("switching") ? this.#readRecent() : undefined;
    } catch (err) {
      this.#daemon.log.warn({ err }, "cannot read the latest changes of the peers' leases in the old database");
      return undefined;
    }
  }

  #readRecent(): LateState {
    const { database } = this.#daemon;
    const [machines, leases] = [new Map<string, LateMachine>(), new Map<string, RegistrarState[]>()];
    const machineTables = database.apps.machineTables();
    for (const { table, key, app } of this.#recent.values()) {
      const name = String(key[0]);
      if (table === database.registrars.table) leases.set(name, database.registrars.of(name));
      if (!machineTables.includes(table)) continue;
      const row = readInstance(database, table, key);
      const worker = row?.[workerColumn(database, table) ?? ""];
      machines.set(name, { row, app: row && app, worker: typeof worker === "string" ? worker : NO_WORKER });
    }
    return { generation: database.cluster.generation, machines, leases };
  }

  #onChanged(row: ChangedRow, isRemote: boolean): void {
    const isLease = row.table === this.#daemon.database.registrars.table;
    // The first column of the key is a lease's worker, or a machine's id.
    const [name] = row.key;
    if (typeof name !== "string" || !(isLease || name.includes("/"))) return;
    if (isRemote) this.#recent.set(`${row.table}\0${name}`, row);
    if (isLease && this.#leases.has(name)) this.#setLeases(new Map([...this.#leases].filter(([it]) => it !== name)));
    const app = isLease ? undefined : this.#machines.get(name)?.app;
    if (!isLease && this.#machines.delete(name) && app !== undefined) this.#notify(app);
  }

  /** Undefined if no lease covers the machine. One that was released late is only in the restored database. */
  #ownerOfLease(id: string, { row, worker }: LateMachine): string | undefined {
    const { registrars } = this.#daemon.database;
    const owners = row === undefined ? [id.slice(0, id.indexOf("/")), NO_WORKER] : [worker];
    return owners.find((owner) =>
      [...registrars.of(owner), ...(this.#leases.get(owner) ?? [])].some(({ source }) =>
        id.startsWith(rowPrefix(owner, source)),
      ),
    );
  }

  /** Any worker may hold a Kubernetes lease. A large region counts most peers as caught up, so settling counts too. */
  #hasCaughtUpWith(owner: string): boolean {
    const daemon = this.#daemon;
    if (daemon.replica.is("settling")) return false;
    if (owner !== NO_WORKER) return daemon.database.workers.nodesNamed(owner).some((it) => daemon.hasCaughtUpWith(it));
    return daemon.members().every(({ nodeId, state }) => !isUpFor("presence", state) || daemon.hasCaughtUpWith(nodeId));
  }

  #setLeases(leases: LateState["leases"]): void {
    this.#leases = leases;
    this.#availability.setLateLeases(leases);
  }

  #notify(app: string | undefined): void {
    for (const listener of this.#listeners) listener(app);
  }
}

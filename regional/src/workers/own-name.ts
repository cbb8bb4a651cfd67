/** Gives this agent its worker's name in the region's records, and keeps it from acting for that name while an older host has it. */
import { AppError, hlcToMs, type RowWrite, type Write, witnessedMsOf } from "@patina/base";
import type { Daemon } from "@patina/daemon";
import { areAutoRemoved, holderAt, removedNodes, withTakeover } from "@patina/endpoints";
import { systemNow } from "@patina/system";
import type { Workers } from "../machines/workers.js";
import { writeRows } from "./write-rows.js";

export const REPLACED = "this worker was removed, and a new host has its name, so this agent takes no writes";
export const RENAME = "Stop this host, or give its worker another name.";

type Inputs = Pick<Daemon, "store" | "nodeId" | "write" | "credentials" | "hasSynced"> & {
  readonly log: Pick<Daemon["log"], "debug">;
};

export class OwnName {
  readonly #daemon: Inputs;
  readonly #workers: Workers;
  readonly #worker: string;
  #isWriting = false;
  #hasTriedNaming = false;

  constructor(daemon: Inputs, workers: Workers) {
    this.#daemon = daemon;
    this.#workers = workers;
    this.#worker = daemon.store.owners.self.worker;
  }

  /** The other nodes with this name whose agents run. */
  get runningNamesakes(): string[] {
    const { nodeId } = this.#daemon;
    return this.#workers
      .agentsOf(this.#worker)
      .flatMap(({ node, state }) => (node !== nodeId && state === "alive" ? node : []));
  }

  /**
   * A script that drains or removes a worker right after `/readyz` must find its name. Only the first attempt is awaited, so an
   * agent that cannot write becomes ready all the same.
   */
  get unreadyReasons(): string[] {
    const { store, nodeId, hasSynced } = this.#daemon;
    if (this.#hasTriedNaming || !hasSynced) return [];
    this.#hasTriedNaming = store.workers.naming(nodeId, this.#worker).length === 0;
    return this.#hasTriedNaming ? [] : [`this agent is recording its worker's name, ${this.#worker}`];
  }

  /** Why this agent may not act for its worker; undefined if the name is its own. */
  get refusal(): AppError | undefined {
    if (this.#workers.isReplaced) return new AppError("not-owner", REPLACED, { hint: RENAME });
    const elder = this.#elders().find((node) => this.#workers.isUp(node));
    if (elder === undefined) return undefined;
    const taken = `the worker's name ${this.#worker} belongs to an older host, node ${elder}, so this agent takes no writes`;
    if (this.runningNamesakes.includes(elder)) return new AppError("not-owner", taken, { hint: RENAME });
    return new AppError("not-ready", taken, {
      hint: "That host's agent may only be restarting. Wait a minute, or if it is gone, run `patina workers remove NAME --former`.",
    });
  }

  /** Its registrar would otherwise overwrite and delete the other host's rows. Orders, tokens and the like belong to no worker. */
  assertMayWrite(write: Write): void {
    const { refusal } = this;
    if (refusal === undefined) return;
    const { registrars } = this.#daemon.store;
    const isOfEngine = ({ table, asOwner }: RowWrite): boolean =>
      asOwner === true || (table.startsWith("_patina_") && table !== registrars.table);
    if (write.kind !== "rows" || !write.rows.every(isOfEngine)) throw refusal;
  }

  /** Call it every second, and after news of workers. Its writes fail until the agent accepts any. */
  tick(): void {
    const rows = this.#isWriting ? [] : this.#due();
    if (rows.length === 0) return;
    this.#isWriting = true;
    void writeRows(this.#daemon, rows)
      .catch((err: unknown) => this.#daemon.log.debug({ err }, "cannot name this agent's worker yet"))
      .finally(() => ([this.#isWriting, this.#hasTriedNaming] = [false, true]));
  }

  #elders(): string[] {
    const { store, nodeId } = this.#daemon;
    if (store.workers.nodesNamed(this.#worker).every((node) => node === nodeId)) return [];
    const hosts = store.workerRows.hosts(this.#worker);
    const own = hosts.findIndex(({ nodes }) => nodes.includes(nodeId));
    const older = own === -1 ? hosts.filter(() => this.#isDistinct()) : hosts.slice(0, own);
    const removed = removedNodes(store.orders.of(this.#worker));
    return older.flatMap(({ nodes }) => nodes).filter((node) => !removed.includes(node));
  }

  /** A host without a certificate gets a new node id with each new disk. So it counts as the former host, unless that was removed. */
  #isDistinct(): boolean {
    const { store, credentials } = this.#daemon;
    const [orders, former] = [store.orders.of(this.#worker), store.workers.nodesNamed(this.#worker)];
    const isRemoved = (node: string): boolean => removedNodes(orders).includes(node) || areAutoRemoved(orders, [node]);
    return credentials !== undefined || (former.length > 0 && former.every(isRemoved));
  }

  #due(): RowWrite[] {
    const { store, nodeId } = this.#daemon;
    const [worker, kind] = [this.#worker, `tenure/${nodeId}`] as const;
    const tenure = store.orders.of(worker)[kind];
    // Later than every row that is here, whatever this host's clock says.
    const nowMs = Math.max(Math.floor(witnessedMsOf(systemNow())), hlcToMs(store.highWater()) + 1);
    const naming = store.workers.naming(nodeId, worker);
    if (naming.length > 0) {
      // A host that has lost its disk would otherwise record itself as new.
      if (!this.#daemon.hasSynced) return [];
      // A rollback may take the name back, and keeps the tenure.
      const isNew = (tenure === undefined || store.workers.all().has(nodeId)) && this.#isDistinct();
      return isNew ? [...naming, store.orders.ordering(worker, kind, nowMs)] : naming;
    }
    const hosts = store.workerRows.hosts(worker);
    const own = hosts.find(({ nodes }) => nodes.includes(nodeId));
    if (own === undefined || hosts.length === 1 || this.#workers.isReplaced) return [];
    const isTakingOver = this.refusal === undefined && holderAt(hosts, Infinity) !== own && this.#isFirstToRun();
    return [
      ...this.#endingShutdownOf(
        hosts.flatMap((host) => (host === own ? [] : host.nodes)),
        tenure?.atMs ?? 0,
      ),
      ...(isTakingOver ? [store.orders.ordering(worker, kind, tenure?.atMs ?? 0, withTakeover(own, nowMs))] : []),
    ];
  }

  /** Two hosts that reach the region, but not each other, would otherwise take the name back and forth. */
  #isFirstToRun(): boolean {
    const { store } = this.#daemon;
    const isGone = (node: string): boolean =>
      store.members.departure(node) !== undefined || !store.members.roster().includes(node);
    const hasTakenOver = (store.orders.of(this.#worker)[`tenure/${this.#daemon.nodeId}`]?.detail ?? "") !== "";
    return !hasTakenOver || this.#elders().every(isGone);
  }

  /** Another host of this name has shut down. Its drain must not hold for this one, and nobody has to wait for its agent's restart. */
  #endingShutdownOf(others: readonly string[], namedMs: number): RowWrite[] {
    const { orders, members } = this.#daemon.store;
    const { shutdown } = orders.of(this.#worker);
    if (shutdown === undefined || this.runningNamesakes.length > 0) return [];
    // Earlier releases do not say whose shutdown it is.
    const gone = others.filter((node) => (shutdown.detail === "" ? shutdown.atMs < namedMs : node === shutdown.detail));
    if (gone.length === 0) return [];
    return [
      orders.lifting(this.#worker, "shutdown", systemNow().wallMs),
      ...gone.flatMap((node) => members.eviction(node) ?? []),
    ];
  }
}

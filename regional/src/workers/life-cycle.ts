/**
 * Carries out an operator's commands on workers: drain, resume, remove and adopt. Each command is recorded as an
 * "order", a replicated row of administrative state in `_patina_orders`, which any agent of the region can write.
 *
 * If the server `w1` is replaced, the worker `w1` has a former and a current host, each with its own node ids. The
 * operator can then remove the former host's machine rows, or have the current host adopt them.
 */
import { AppError, asAppError, coordinatorOf, ERRORS, type RowWrite } from "@patina/base";
import { deletionOf, type WorkerRow } from "@patina/database";
import { holderAt, type OrderDetails, type OrderKind, removedNodes } from "@patina/endpoints";
import { shellWord } from "@patina/health";
import type { HostAgent } from "../machines/host-agent.ts";
import type { MachineAvailability } from "../machines/machine-availability.ts";
import type { WorkerLiveness } from "../machines/worker-liveness.ts";
import { workersHavingMachines } from "./worker-rows.ts";
import { splitIntoBatches, writeRows } from "./write-rows.ts";

/** The removal time of a worker that has never been removed as a whole. */
const NEVER_REMOVED_MS = 0;
/** An adoption order expires after this time, because by then the rows may no longer be those that the operator saw. */
const ADOPTION_MS_MAX = 3_600_000;
const ADOPTED_AT_ONCE_MAX = 500;

interface Removal {
  readonly nodes: readonly string[];
  readonly rows: readonly WorkerRow[];
  /**
   * The time of the removal. If a restore from a backup brings back older rows of the worker, they are deleted again.
   */
  readonly atMs: number;
  /** Further writes for the first transaction. */
  readonly extraWrites?: readonly RowWrite[];
}

export interface Removed {
  readonly evicted: number;
  readonly rows: number;
}

export class LifeCycle {
  readonly #daemon: HostAgent;
  readonly #workers: WorkerLiveness;
  readonly #availability: MachineAvailability;
  #isAdopting = false;

  constructor(daemon: HostAgent, workers: WorkerLiveness, availability: MachineAvailability) {
    this.#daemon = daemon;
    this.#workers = workers;
    this.#availability = availability;
  }

  get isCoordinator(): boolean {
    const { nodeId, replica } = this.#daemon;
    const isFirst = coordinatorOf(nodeId, this.#daemon.members()) === nodeId;
    return isFirst && replica.may("coordinate");
  }

  /** Throws `member-unknown` for an unknown worker, so that draining a mistyped name does not appear to succeed. */
  assertKnown(worker: string): void {
    const { database } = this.#daemon;
    const isNamed = this.#workers.agentsOf(worker).length > 0 || database.orders.all().has(worker);
    if (isNamed || workersHavingMachines(database, [worker]).length > 0) return;
    throw new AppError("member-unknown", `region ${database.cluster.name} has no worker ${worker}`, {
      hint: "`patina workers list` shows the names.",
    });
  }

  async setAdminState<Kind extends OrderKind>(worker: string, kind: Kind, detail: OrderDetails[Kind]): Promise<void> {
    const write = this.#daemon.database.orders.buildWrite(worker, kind, this.#daemon.now().wallMs, detail);
    await writeRows(this.#daemon, [write]);
  }

  async clearAdminState(worker: string, kinds: readonly OrderKind[]): Promise<void> {
    await writeRows(this.#daemon, this.#cancellations(worker, kinds));
  }

  /**
   * Records that the worker is moving to another region, so that its machines keep their traffic while its agent is
   * stopped.
   */
  async announceTransfer(worker: string): Promise<void> {
    await this.setAdminState(worker, "transfer", this.#workers.nodesOf(worker));
  }

  /**
   * Ends the worker's drain, shutdown, transfer or removal. A former host with this name stays removed. If the worker
   * is down, the countdown to its automatic removal starts again.
   */
  async resume(worker: string): Promise<void> {
    const isRemoved = this.#availability.requestedExclusionOf(worker) === "removed";
    // Cancelling writes a row even if the order does not exist. A drain and a shutdown are always cancelled, but the
    // other orders only if they exist.
    const kinds: OrderKind[] = ["drain", "shutdown", ...this.#activeOrdersByPrefix(worker, "transfer")];
    // The order `clearing/NODE` asks a removed host to delete its rows.
    if (isRemoved) kinds.push("removal", ...this.#activeOrdersByPrefix(worker, "clearing/"));
    // The order `absence/NODE` counts the time until an automatic removal.
    if (this.#workers.down.has(worker)) kinds.push(...this.#activeOrdersByPrefix(worker, "absence/"));
    await this.clearAdminState(worker, kinds);
  }

  /**
   * Asks the worker's current host to adopt the former hosts' rows. Only the current host may write those rows, so this
   * method just records an order, which the current host carries out in its own `tick`. If the worker has no former
   * host, nothing is recorded.
   *
   * Returns the adopting node if the adoption can begin now, so that the caller can wait for it. Otherwise returns
   * undefined. Throws `bad-request` while several hosts are running with the name.
   */
  async requestAdoption(worker: string): Promise<string | undefined> {
    const [runningNode, ...otherRunningNodes] = this.#refreshAndListRunningNodes(worker);
    if (otherRunningNodes.length > 0) {
      throw new AppError("bad-request", `several hosts run with the name ${worker}`, {
        hint: "Stop all but one, or give them other names.",
      });
    }
    const hosts = this.#daemon.database.workerRows.hosts(worker);
    // If no host is running, the order waits until the host that last had the name returns.
    const adoptingNode = runningNode ?? holderAt(hosts, Infinity)?.nodes.at(-1);
    const hasFormerHosts = hosts.length > 1;
    if (adoptingNode === undefined || !hasFormerHosts) return undefined;
    await this.setAdminState(worker, `adoption/${adoptingNode}`, undefined);
    const canAdoptNow = runningNode !== undefined && this.#hasTakenOver(worker, adoptingNode);
    return canAdoptNow ? adoptingNode : undefined;
  }

  /**
   * Carries out an adoption order that is addressed to this host, and then clears it, which tells the requesting agent
   * that the adoption has finished. Call it every second.
   */
  tick(): void {
    const { database, nodeId, replica, log } = this.#daemon;
    const { worker } = database.owners.self;
    const kind = `adoption/${nodeId}` as const;
    const order = database.orders.of(worker)[kind];
    if (order === undefined) return;
    if (!replica.may("update-records") || this.#isAdopting) return;
    const isInTime = Math.abs(this.#daemon.now().wallMs - order.atMs) < ADOPTION_MS_MAX;
    // A valid order waits until this host has taken over. An expired one is cleared without adopting anything.
    if (isInTime && !this.#hasTakenOver(worker, nodeId)) return;
    this.#isAdopting = true;
    void this.#adoptRows(isInTime ? this.#availability.formerHosts.adoptable(worker) : [])
      .then(async () => this.clearAdminState(worker, [kind]))
      .catch((err: unknown) => log.debug({ err }, "cannot adopt the machines of former hosts yet"))
      .finally(() => (this.#isAdopting = false));
  }

  /**
   * Whether `node` holds the worker name, and no former host still gets traffic. Before that, an adoption would find no
   * rows to adopt.
   */
  #hasTakenOver(worker: string, node: string): boolean {
    const hosts = this.#daemon.database.workerRows.hosts(worker);
    const latestHolder = holderAt(hosts, Infinity);
    if (latestHolder?.nodes.includes(node) !== true) return false;
    const otherNodes = hosts.flatMap((host) => (host === latestHolder ? [] : host.nodes));
    return !otherNodes.some((other) => this.#workers.getsTraffic(other));
  }

  /**
   * Rewrites the rows as this host's own, in batches. A rejected batch is split in half, so that neither its size nor
   * one bad row blocks the other rows. `status` continues to report a row that could not be adopted.
   */
  async #adoptRows(rows: readonly WorkerRow[]): Promise<void> {
    const { database, log } = this.#daemon;
    if (rows.length <= ADOPTED_AT_ONCE_MAX) {
      try {
        return await writeRows(
          this.#daemon,
          rows.flatMap((row) => database.workerRows.buildTakeoverWrite(row) ?? []),
        );
      } catch (err) {
        // The agent is at fault rather than the rows, so splitting the batch would not help.
        if (ERRORS[asAppError(err).code].http >= 500) throw err;
        if (rows.length === 1) return log.warn({ err, table: rows[0]?.table }, "cannot adopt a row of a former host");
      }
    }
    const batchSize = Math.min(ADOPTED_AT_ONCE_MAX, Math.ceil(rows.length / 2));
    for (let at = 0; at < rows.length; at += batchSize) await this.#adoptRows(rows.slice(at, at + batchSize));
  }

  /** Evicts the worker's agents and deletes its rows. Throws `bad-request` while its agent runs. */
  async remove(worker: string): Promise<Removed> {
    const { database } = this.#daemon;
    if (this.#refreshAndListRunningNodes(worker).length > 0) {
      throw new AppError("bad-request", `gossip still lists the agent of worker ${worker} as alive or suspect`, {
        hint: `Run \`patina workers drain ${shellWord(worker)} --wait\`, and stop the host or its agent. Then remove it. If the host has just failed, try again in a minute. For former hosts of this name, add --former.`,
      });
    }
    return this.#writeRemoval(worker, {
      nodes: this.#workers.nodesOf(worker),
      rows: database.workerRows.of(worker),
      atMs: this.#daemon.now().wallMs,
      extraWrites: [
        ...this.#cancellations(worker, ["drain", "shutdown", ...this.#activeOrdersByPrefix(worker, "transfer")]),
        ...database.registrars.of(worker).map(({ source }) => database.registrars.buildDeletion(worker, source)),
      ],
    });
  }

  /**
   * Evicts the former hosts of a running worker's name, and deletes their rows. Throws `bad-request` if no host with
   * the name is running.
   */
  async removeFormerHosts(worker: string): Promise<Removed> {
    const { database } = this.#daemon;
    const running = this.#refreshAndListRunningNodes(worker);
    if (running.length === 0) {
      throw new AppError("bad-request", `no agent of worker ${worker} is running, so its current host is not known`, {
        hint: "Start it, or remove the whole worker.",
      });
    }
    const isFormer = ({ nodes }: { readonly nodes: readonly string[] }): boolean =>
      !nodes.some((node) => running.includes(node));
    const nodes = database.workerRows
      .hosts(worker)
      .filter(isFormer)
      .flatMap((host) => host.nodes);
    if (nodes.length === 0) return { evicted: 0, rows: 0 };
    // Keep the previous removal time. After a restore, the worker's rows from before that time are deleted, so the
    // present time would get the running host's rows deleted too.
    const atMs = database.orders.of(worker).removal?.atMs ?? NEVER_REMOVED_MS;
    return this.#writeRemoval(worker, { nodes, rows: database.workerRows.of(worker).filter(isFormer), atMs });
  }

  /** Records the removal, evicts the nodes, and deletes the rows. */
  async #writeRemoval(worker: string, { nodes, rows, atMs, extraWrites = [] }: Removal): Promise<Removed> {
    const { orders, members } = this.#daemon.database;
    const evictions = nodes.flatMap((node) => members.eviction(node) ?? []);
    const [firstDeletions = [], ...laterBatches] = splitIntoBatches(rows.map(deletionOf));
    const allRemovedNodes = new Set([...removedNodes(orders.of(worker)), ...nodes]);
    const removalOrder = orders.buildWrite(worker, "removal", atMs, [...allRemovedNodes]);
    // A removed host may still be writing rows. If the host returns, its `clearing` order makes it delete those rows.
    const clearingOrders = nodes.map((node) =>
      orders.buildWrite(worker, `clearing/${node}`, this.#daemon.now().wallMs, undefined),
    );
    await writeRows(this.#daemon, [removalOrder, ...clearingOrders, ...extraWrites, ...evictions, ...firstDeletions]);
    for (const deletions of laterBatches) await writeRows(this.#daemon, deletions);
    return { evicted: evictions.length, rows: rows.length };
  }

  #refreshAndListRunningNodes(worker: string): string[] {
    this.#workers.refresh();
    return this.#workers.reachableNodesOf(worker);
  }

  /** The worker's current orders whose kind begins with `prefix`. */
  #activeOrdersByPrefix(worker: string, prefix: OrderKind): OrderKind[] {
    return Object.keys(this.#daemon.database.orders.of(worker)).filter((kind): kind is OrderKind =>
      kind.startsWith(prefix),
    );
  }

  #cancellations(worker: string, kinds: readonly OrderKind[]): RowWrite[] {
    return kinds.map((kind) => this.#daemon.database.orders.buildCancellation(worker, kind, this.#daemon.now().wallMs));
  }
}

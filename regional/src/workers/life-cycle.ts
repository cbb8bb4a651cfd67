/** Drains, resumes and removes workers. Each order is one replicated write, which any agent of the region can make. */
import { AppError, type RowWrite } from "@patina/base";
import type { Daemon } from "@patina/daemon";
import { type AwayWorker, type OrderKind, overdueWorkers, removedNodes, WHOLE_REGION } from "@patina/endpoints";
import { workerDeletions } from "@patina/store";
import { systemNow } from "@patina/system";
import type { Vouching } from "../machines/vouching.js";
import { withMachines } from "./worker-rows.js";
import type { Workers } from "../machines/workers.js";

/** Rows of one transaction. A worker with more is out of all lists after the first one. */
const DELETED_MAX = 5000;

export class LifeCycle {
  readonly #daemon: Daemon;
  readonly #workers: Workers;
  readonly #vouching: Vouching;
  /** By worker that is down, since when this agent has missed it. */
  readonly #missedSince = new Map<string, number>();
  #isRemoving = false;

  constructor(daemon: Daemon, workers: Workers, vouching: Vouching) {
    this.#daemon = daemon;
    this.#workers = workers;
    this.#vouching = vouching;
    workers.onChanged((changed) => {
      for (const worker of changed) {
        if (!workers.down.has(worker)) this.#missedSince.delete(worker);
        else if (!this.#missedSince.has(worker)) this.#missedSince.set(worker, systemNow().monotonicMs);
      }
    });
  }

  /** Work that one agent does for its region falls to the running agent with the lowest id. */
  get isInCharge(): boolean {
    const { nodeId, hasSynced } = this.#daemon;
    const isFirst = this.#daemon.members().every((it) => it.state !== "alive" || it.nodeId >= nodeId);
    return isFirst && hasSynced && this.#workers.cutOffSinceMs === undefined;
  }

  /** Throws `member-unknown`, so that a typo drains nothing in silence. */
  assertKnown(worker: string): void {
    const { store } = this.#daemon;
    const isNamed = this.#workers.agentsOf(worker).length > 0 || store.orders.all().has(worker);
    if (isNamed || withMachines(store, [worker]).length > 0) return;
    throw new AppError("member-unknown", `region ${store.cluster.name} has no worker ${worker}`, {
      hint: "`patina workers list` shows the names.",
    });
  }

  async order(worker: string, kind: OrderKind, detail?: string): Promise<void> {
    await this.#write([this.#daemon.store.orders.ordering(worker, kind, systemNow().wallMs, detail)]);
  }

  async lift(worker: string, kinds: readonly OrderKind[]): Promise<void> {
    await this.#write(this.#liftings(worker, kinds));
  }

  /** The removal of an earlier host with this name stays. */
  async resume(worker: string): Promise<void> {
    const isRemoved = this.#vouching.orderFor(worker) === "removed";
    await this.lift(worker, ["drain", "shutdown", ...(isRemoved ? (["removal"] as const) : [])]);
  }

  /** Evicts the worker's agents and deletes its rows. Throws `bad-request` while its agent runs. */
  async remove(worker: string): Promise<{ readonly evicted: number; readonly rows: number }> {
    const { store } = this.#daemon;
    this.#workers.look();
    if (this.#workers.agentsOf(worker).some(({ state }) => state === "alive")) {
      throw new AppError("bad-request", `the agent of worker ${worker} runs`, {
        hint: `Run \`patina workers drain ${worker} --wait\`, and stop the host or its agent. Then remove it.`,
      });
    }
    const nodes = this.#workers.nodesOf(worker);
    const evictions = nodes.flatMap((node) => store.members.eviction(node) ?? []);
    let deletions = workerDeletions(store, { worker, rowsMax: DELETED_MAX });
    let rows = deletions.length;
    await this.#write([
      store.orders.ordering(
        worker,
        "removal",
        systemNow().wallMs,
        [...new Set([...removedNodes(store.orders.of(worker)), ...nodes])].join(),
      ),
      ...this.#liftings(worker, ["drain", "shutdown"]),
      ...store.registrars.of(worker).map(({ source }) => store.registrars.forgetting(worker, source)),
      ...evictions,
      ...deletions,
    ]);
    while (deletions.length === DELETED_MAX) {
      deletions = workerDeletions(store, { worker, rowsMax: DELETED_MAX });
      rows += deletions.length;
      if (deletions.length > 0) await this.#write(deletions);
    }
    return { evicted: evictions.length, rows };
  }

  /** Removes workers that have stayed away for longer than the region allows. Call it every second. */
  tick(): void {
    const { down } = this.#workers;
    const { monotonicMs: nowMs } = systemNow();
    const seconds = this.#daemon.store.orders.of(WHOLE_REGION)["auto-remove"]?.detail;
    if (seconds === undefined || this.#isRemoving || !this.isInCharge) return;
    const [worker] = overdueWorkers(down, Number(seconds) * 1000, (it) => this.#awayOf(it, nowMs));
    if (worker === undefined) return;
    this.#isRemoving = true;
    const { log } = this.#daemon;
    void this.remove(worker)
      .then(
        (done) => log.info({ worker, ...done }, "removed a worker that has stayed away"),
        (err: unknown) => {
          // It counts as just missed, so the next attempt waits, and the other workers get their turn.
          if (down.has(worker)) this.#missedSince.set(worker, systemNow().monotonicMs);
          log.warn({ err, worker }, "cannot remove a worker that has stayed away");
        },
      )
      .finally(() => (this.#isRemoving = false));
  }

  #awayOf(worker: string, nowMs: number): AwayWorker {
    const missedMs = nowMs - (this.#missedSince.get(worker) ?? nowMs);
    const recordedMs = this.#workers
      .agentsOf(worker)
      .reduce((least, it) => Math.min(least, it.departure?.agoMs ?? Infinity), Infinity);
    const awayMs = Math.max(missedMs, recordedMs === Infinity ? 0 : recordedMs);
    return { awayMs, missedMs, ordered: this.#vouching.orderFor(worker) };
  }

  #liftings(worker: string, kinds: readonly OrderKind[]): RowWrite[] {
    return kinds.map((kind) => this.#daemon.store.orders.lifting(worker, kind, systemNow().wallMs));
  }

  async #write(rows: readonly RowWrite[]): Promise<void> {
    const outcome = await this.#daemon.write({ kind: "rows", rows });
    if (!outcome.ok) throw outcome.error;
  }
}

/** Gives this agent its worker's name in the region's records, and keeps it from acting for that name while an older host has it. */
import { AppError, hlcToMs, type RowWrite, type Write, witnessedMsOf } from "@patina/base";
import { holderAt, HOST_STATES, withTakeover } from "@patina/endpoints";
import { shellWord } from "@patina/health";
import type { HostAgent } from "../machines/host-agent.js";
import type { Workers } from "../machines/workers.js";
import { writeRows } from "./write-rows.js";

export const REPLACED = "this worker was removed, and a new host has its name, so this agent takes no writes";
export const RENAME = "Stop this host, or give its worker another name.";

type Inputs = Pick<HostAgent, "store" | "nodeId" | "now" | "write" | "hasSynced" | "log">;

export class OwnName {
  readonly #daemon: Inputs;
  readonly #workers: Workers;
  readonly #worker: string;
  /** The region did not know this node when its agent started. */
  readonly #isNew: boolean;
  #isWriting = false;
  /** Once this is true, nothing that happens to the name makes the agent unready. */
  #hasSettled = false;

  constructor(daemon: Inputs, workers: Workers) {
    const { store, nodeId } = daemon;
    this.#daemon = daemon;
    this.#workers = workers;
    this.#worker = store.owners.self.worker;
    this.#isNew = !store.workers.all().has(nodeId) && store.orders.of(this.#worker)[`tenure/${nodeId}`] === undefined;
  }

  /** The other nodes with this name whose agents run. */
  get runningNamesakes(): string[] {
    return this.#workers.heardOf(this.#worker).filter((node) => node !== this.#daemon.nodeId);
  }

  /**
   * A scheduler writes, and a script drains, as soon as `/readyz` allows. So the name has to be recorded first, and a new agent has to hold
   * it. An agent that cannot write becomes ready all the same.
   */
  get unreadyReasons(): string[] {
    const { store, hasSynced } = this.#daemon;
    if (this.#hasSettled || !hasSynced) return [];
    const isRecording = this.#isUnnamed || (this.#isNew && (this.#isWriting || this.#due().length > 0));
    const reason = (this.#isNew ? this.dispute?.message : undefined) ?? (isRecording ? this.#recording : undefined);
    this.#hasSettled = reason === undefined || store.refusesWrites;
    return this.#hasSettled || reason === undefined ? [] : [reason];
  }

  /** Why this agent may not act for its worker; undefined if the name is its own. */
  get refusal(): AppError | undefined {
    const { store, nodeId } = this.#daemon;
    if (HOST_STATES[this.#workers.stateOf(nodeId)].writes && !this.#workers.isReplaced) return undefined;
    // The disk's own refusal says more.
    if (store.refusesWrites) return this.dispute;
    return this.dispute ?? new AppError("not-ready", this.#recording, { hint: "Try again in a moment." });
  }

  /** Set while another host has the name. */
  get dispute(): AppError | undefined {
    if (this.#workers.isReplaced) return new AppError("not-owner", REPLACED, { hint: RENAME });
    const elder = this.#workers.elderHolder;
    if (elder === undefined) return undefined;
    const taken = `the worker's name ${this.#worker} belongs to an older host, node ${elder}, so this agent takes no writes`;
    if (this.runningNamesakes.includes(elder)) return new AppError("not-owner", taken, { hint: RENAME });
    return new AppError("not-ready", taken, {
      hint: `That host's agent may only be restarting. Wait a minute, or if it is gone, run \`patina workers remove ${shellWord(this.#worker)} --former\`.`,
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
    // An agent that nobody asks still counts as having been ready.
    if (rows.length === 0) return void this.unreadyReasons;
    this.#isWriting = true;
    void writeRows(this.#daemon, rows)
      .then(() => this.#workers.look())
      .catch((err: unknown) => {
        this.#hasSettled = true;
        this.#daemon.log.debug({ err }, "cannot name this agent's worker yet");
      })
      .finally(() => (this.#isWriting = false));
  }

  get #isUnnamed(): boolean {
    return this.#daemon.store.workers.all().get(this.#daemon.nodeId) !== this.#worker;
  }

  get #recording(): string {
    return `this agent is recording its worker's name, ${this.#worker}`;
  }

  #due(): RowWrite[] {
    const { store, nodeId } = this.#daemon;
    const [worker, kind] = [this.#worker, `tenure/${nodeId}`] as const;
    const tenure = store.orders.of(worker)[kind];
    // Later than every row that is here, whatever this host's clock says.
    const nowMs = Math.max(Math.floor(witnessedMsOf(this.#daemon.now())), hlcToMs(store.highWater()) + 1);
    const naming = store.workers.naming(nodeId, worker);
    if (naming.length > 0) {
      // A host that has lost its disk would otherwise record itself as new.
      if (!this.#daemon.hasSynced) return [];
      // A rollback may take the name back, and keeps the tenure.
      const isNew = (tenure === undefined || store.workers.all().has(nodeId)) && this.#workers.isDistinct;
      return isNew ? [...naming, store.orders.ordering(worker, kind, nowMs, [])] : naming;
    }
    const hosts = store.workerRows.hosts(worker);
    const own = hosts.find(({ nodes }) => nodes.includes(nodeId));
    // Two removed hosts of one name would take it from each other without end.
    if (own === undefined || hosts.length === 1 || this.#workers.stateOf(nodeId) === "removed") return [];
    const isTakingOver = holderAt(hosts, Infinity) !== own && this.#isFirstToRun();
    return [
      ...this.#endingShutdownOf(
        hosts.flatMap((host) => (host === own ? [] : host.nodes)),
        tenure?.atMs ?? 0,
      ),
      ...(isTakingOver ? [store.orders.ordering(worker, kind, tenure?.atMs ?? 0, withTakeover(own, nowMs))] : []),
    ];
  }

  /** It does not wait for an elder's restart, since a row that is handed to this name meanwhile is meant for this host. */
  #isFirstToRun(): boolean {
    const [{ store }, { elders }] = [this.#daemon, this.#workers];
    const mayRun = (node: string): boolean =>
      this.runningNamesakes.includes(node) || this.#workers.stateOf(node) === "awaited";
    if (elders.some(mayRun)) return false;
    // Two hosts that reach the region, but not each other, would otherwise take the name back and forth.
    const isGone = (node: string): boolean =>
      store.members.departure(node) !== undefined || !store.members.roster().includes(node);
    const hasTakenOver = (store.orders.of(this.#worker)[`tenure/${this.#daemon.nodeId}`]?.detail.length ?? 0) > 0;
    return !hasTakenOver || elders.every(isGone);
  }

  /** Another host of this name has shut down. Its drain must not hold for this one, and nobody has to wait for its agent's restart. */
  #endingShutdownOf(others: readonly string[], namedMs: number): RowWrite[] {
    const { orders, members } = this.#daemon.store;
    const { shutdown } = orders.of(this.#worker);
    if (shutdown === undefined || this.runningNamesakes.length > 0) return [];
    // An order that an earlier release has stored does not name its node.
    const gone = others.filter((node) => (shutdown.detail === "" ? shutdown.atMs < namedMs : node === shutdown.detail));
    if (gone.length === 0) return [];
    return [
      orders.lifting(this.#worker, "shutdown", this.#daemon.now().wallMs),
      ...gone.flatMap((node) => members.eviction(node) ?? []),
    ];
  }
}

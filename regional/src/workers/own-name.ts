/**
 * Claims this agent's worker name, such as `iad-2`, in the region's replicated records. Several hosts can have the same
 * name, for example when a host is replaced, and the name then belongs to the oldest host that is up. While another
 * host holds the name, this agent rejects writes. Each host's name record, the entry `tenure/NODE` in `_patina_orders`,
 * says when the host got the name, and when it took the name over from another host.
 */
import { AppError, hlcToMs, type RowWrite, type Write, safeWallMsOf } from "@patina/base";
import { holderAt, HOST_STATES, withTakeover } from "@patina/endpoints";
import { shellWord } from "@patina/health";
import type { HostAgent } from "../machines/host-agent.js";
import type { Workers } from "../machines/workers.js";
import { writeRows } from "./write-rows.js";

export const REPLACED = "this worker was removed, and a new host has its name, so this agent takes no writes";
export const RENAME = "Stop this host, or give its worker another name.";

type Inputs = Pick<HostAgent, "database" | "nodeId" | "now" | "write" | "hasSynced" | "log">;

export class OwnName {
  readonly #daemon: Inputs;
  readonly #workers: Workers;
  readonly #worker: string;
  /** True if the region did not know this node when the agent started. */
  readonly #isNew: boolean;
  #isWriting = false;
  /** Once this is true, a later name conflict does not make the agent unready. */
  #hasBeenReady = false;

  constructor(daemon: Inputs, workers: Workers) {
    const { database, nodeId } = daemon;
    this.#daemon = daemon;
    this.#workers = workers;
    this.#worker = database.owners.self.worker;
    this.#isNew =
      !database.workers.all().has(nodeId) && database.orders.of(this.#worker)[`tenure/${nodeId}`] === undefined;
  }

  /** The other reachable nodes that have this agent's worker name. */
  get runningDuplicates(): string[] {
    return this.#workers.reachableNodesOf(this.#worker).filter((node) => node !== this.#daemon.nodeId);
  }

  /**
   * Why the name keeps this agent from being ready. Schedulers start writing, and scripts start draining, as soon as
   * `/readyz` succeeds. The name must therefore be recorded first, and a new agent must also hold it. An agent that
   * cannot write becomes ready regardless.
   */
  get unreadyReasons(): string[] {
    const { database, hasSynced } = this.#daemon;
    if (this.#hasBeenReady || !hasSynced) return [];
    const isRecording = this.#isUnnamed || (this.#isNew && (this.#isWriting || this.#pendingWrites().length > 0));
    const conflict = this.#isNew ? this.nameConflict?.message : undefined;
    const reason = conflict ?? (isRecording ? this.#recordingMessage : undefined);
    this.#hasBeenReady = reason === undefined || database.refusesWrites;
    return this.#hasBeenReady || reason === undefined ? [] : [reason];
  }

  /** The error that explains why this agent may not act for its worker. Undefined if it holds the name. */
  get refusal(): AppError | undefined {
    const { database, nodeId } = this.#daemon;
    if (HOST_STATES[this.#workers.stateOf(nodeId)].writes && !this.#workers.isReplaced) return undefined;
    // If an unwritable disk prevents recording the name, let the write fail with the disk's error, which is more
    // useful.
    if (database.refusesWrites) return this.nameConflict;
    return this.nameConflict ?? new AppError("not-ready", this.#recordingMessage, { hint: "Try again in a moment." });
  }

  /** The error to report while another host holds the name. */
  get nameConflict(): AppError | undefined {
    if (this.#workers.isReplaced) return new AppError("not-owner", REPLACED, { hint: RENAME });
    const olderNode = this.#workers.olderNameHolder;
    if (olderNode === undefined) return undefined;
    const message = `the worker's name ${this.#worker} belongs to an older host, node ${olderNode}, so this agent takes no writes`;
    if (this.runningDuplicates.includes(olderNode)) return new AppError("not-owner", message, { hint: RENAME });
    return new AppError("not-ready", message, {
      hint: `That host's agent may only be restarting. Wait a minute, or if it is gone, run \`patina workers remove ${shellWord(this.#worker)} --former\`.`,
    });
  }

  /**
   * Rejects a write unless this agent holds its name. Its registrar would otherwise overwrite and delete the other
   * host's rows. Internal records such as drains and tokens belong to no worker, and are always allowed.
   */
  assertMayWrite(write: Write): void {
    const { refusal } = this;
    if (refusal === undefined) return;
    const { registrars } = this.#daemon.database;
    const isInternal = ({ table, asOwner }: RowWrite): boolean =>
      asOwner === true || (table.startsWith("_patina_") && table !== registrars.table);
    if (write.kind !== "rows" || !write.rows.every(isInternal)) throw refusal;
  }

  /**
   * Writes any name records that are due. Call it every second, and whenever workers change. The writes fail until the
   * agent accepts writes at all.
   */
  tick(): void {
    const rows = this.#isWriting ? [] : this.#pendingWrites();
    // Reading the getter updates `#hasBeenReady`, which must happen even if nobody requests `/readyz`.
    if (rows.length === 0) return void this.unreadyReasons;
    this.#isWriting = true;
    void writeRows(this.#daemon, rows)
      .then(() => this.#workers.refresh())
      .catch((err: unknown) => {
        this.#hasBeenReady = true;
        this.#daemon.log.debug({ err }, "cannot name this agent's worker yet");
      })
      .finally(() => (this.#isWriting = false));
  }

  get #isUnnamed(): boolean {
    return this.#daemon.database.workers.all().get(this.#daemon.nodeId) !== this.#worker;
  }

  get #recordingMessage(): string {
    return `this agent is recording its worker's name, ${this.#worker}`;
  }

  /**
   * The writes that are due: first the record of this node's name, and later those for taking over from another host.
   */
  #pendingWrites(): RowWrite[] {
    const { database, nodeId } = this.#daemon;
    const worker = this.#worker;
    const kind = `tenure/${nodeId}` as const;
    const tenure = database.orders.of(worker)[kind];
    // Use a time after every row in the replica, even if this host's clock is behind.
    const nowMs = Math.max(Math.floor(safeWallMsOf(this.#daemon.now())), hlcToMs(database.highWater()) + 1);
    // Empty once the region has recorded this node under this name.
    const namingWrites = database.workers.naming(nodeId, worker);
    if (namingWrites.length > 0) {
      // Catch up first. A host that has lost its disk would otherwise record itself as a new host.
      if (!this.#daemon.hasSynced) return [];
      // A restore can revert the row with the node's name, but keeps its `tenure` record. The host is not new in that
      // case.
      const isNew = (tenure === undefined || database.workers.all().has(nodeId)) && this.#workers.isDistinct;
      return isNew ? [...namingWrites, database.orders.ordering(worker, kind, nowMs, [])] : namingWrites;
    }
    const hosts = database.workerRows.hosts(worker);
    const ownHost = hosts.find(({ nodes }) => nodes.includes(nodeId));
    // A removed host never takes over, or two removed hosts would take the name from each other for ever.
    if (ownHost === undefined || hosts.length === 1 || this.#workers.stateOf(nodeId) === "removed") return [];
    // The holder at the time `Infinity` is the host with the latest takeover, or else the oldest.
    const isTakingOver = holderAt(hosts, Infinity) !== ownHost && this.#mayTakeOver();
    return [
      ...this.#endingShutdownOf(
        hosts.flatMap((host) => (host === ownHost ? [] : host.nodes)),
        tenure?.atMs ?? 0,
      ),
      ...(isTakingOver
        ? [database.orders.ordering(worker, kind, tenure?.atMs ?? 0, withTakeover(ownHost, nowMs))]
        : []),
    ];
  }

  /**
   * Whether no older host stands in the way of a takeover. An older host that is restarting does not, because a row
   * that is handed to this name in the meantime is meant for this host.
   */
  #mayTakeOver(): boolean {
    const { database } = this.#daemon;
    const { olderNodes } = this.#workers;
    const mayRun = (node: string): boolean =>
      this.runningDuplicates.includes(node) || this.#workers.stateOf(node) === "awaited";
    if (olderNodes.some(mayRun)) return false;
    // A repeated takeover requires a record that the older hosts are gone. Two hosts that can reach the region, but not
    // each other, would otherwise pass the name back and forth.
    const isGone = (node: string): boolean =>
      database.members.departure(node) !== undefined || !database.members.roster().includes(node);
    // The `detail` of a name record lists the times of the host's takeovers.
    const hasTakenOver = (database.orders.of(this.#worker)[`tenure/${this.#daemon.nodeId}`]?.detail.length ?? 0) > 0;
    return !hasTakenOver || olderNodes.every(isGone);
  }

  /**
   * If another host with this name has shut down, returns the writes that clear its drain and evict it. The drain must
   * not apply to this host, and nobody needs to wait for the other agent to restart.
   */
  #endingShutdownOf(others: readonly string[], namedMs: number): RowWrite[] {
    const { orders, members } = this.#daemon.database;
    const { shutdown } = orders.of(this.#worker);
    if (shutdown === undefined || this.runningDuplicates.length > 0) return [];
    // A shutdown record from an earlier release does not name its node, so its time decides whether it is another
    // host's.
    const shutDownNodes = others.filter((node) =>
      shutdown.detail === "" ? shutdown.atMs < namedMs : node === shutdown.detail,
    );
    if (shutDownNodes.length === 0) return [];
    return [
      orders.lifting(this.#worker, "shutdown", this.#daemon.now().wallMs),
      ...shutDownNodes.flatMap((node) => members.eviction(node) ?? []),
    ];
  }
}

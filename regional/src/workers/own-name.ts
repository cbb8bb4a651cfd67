/**
 * Claims this agent's worker name, such as `iad-2`, in the region's replicated records. Several hosts can have the same
 * name, for example when a host is replaced, and the name then belongs to the oldest host that is up.
 * 1. Once the agent has caught up, it records its name.
 * 2. While an older host holds the name, this agent rejects writes, and a new agent stays unready.
 * 3. When the older hosts are gone, it records that it has taken over.
 */
import { AppError, hlcToMs, type RowWrite, type Write, safeWallMsOf } from "@patina/base";
import { HOST_STATES } from "@patina/endpoints";
import { shellWord } from "@patina/health";
import type { HostAgent } from "../machines/host-agent.js";
import type { Workers } from "../machines/workers.js";
import { isUnknownToRegion, nameWrites } from "./name-record.js";
import { takeoverWrites } from "./name-takeover.js";
import { StartupWait } from "./startup-wait.js";
import { writeRows } from "./write-rows.js";

export const REPLACED = "this worker was removed, and a new host has its name, so this agent takes no writes";
export const RENAME = "Stop this host, or give its worker another name.";

type Inputs = Pick<HostAgent, "database" | "nodeId" | "now" | "write" | "hasSynced" | "log">;

export class OwnName {
  readonly #daemon: Inputs;
  readonly #workers: Workers;
  readonly #worker: string;
  /** True for a new agent, which the region did not know when it started. */
  readonly #wasUnknownAtStart: boolean;
  /** Keeps the agent unready until `#reasonToWait` first returns nothing. */
  readonly #startupWait: StartupWait;
  #isWriting = false;

  constructor(daemon: Inputs, workers: Workers) {
    this.#daemon = daemon;
    this.#workers = workers;
    this.#worker = daemon.database.owners.self.worker;
    this.#wasUnknownAtStart = isUnknownToRegion(daemon, this.#worker);
    this.#startupWait = new StartupWait(daemon, () => this.#reasonToWait());
  }

  /**
   * Writes any name records that are due. Call it every second, and whenever workers change. The writes fail until the
   * agent accepts writes at all.
   */
  tick(): void {
    const rows = this.#isWriting ? [] : this.#pendingWrites();
    if (rows.length === 0) {
      this.#startupWait.poll(); // The wait must end even if nobody requests `/readyz`.
      return;
    }
    this.#isWriting = true;
    void writeRows(this.#daemon, rows)
      .then(() => this.#workers.refresh())
      .catch((err: unknown) => {
        // An agent that cannot write becomes ready without its name. The next tick tries again.
        this.#startupWait.end();
        this.#daemon.log.debug({ err }, "cannot name this agent's worker yet");
      })
      .finally(() => (this.#isWriting = false));
  }

  /**
   * The writes that are due: first the record of this node's name, and later those for taking over from another host.
   */
  #pendingWrites(): RowWrite[] {
    const { database, nodeId } = this.#daemon;
    const worker = this.#worker;
    // Use a time after every row in the replica, even if this host's clock is behind.
    const nowMs = Math.max(Math.floor(safeWallMsOf(this.#daemon.now())), hlcToMs(database.highWater()) + 1);
    const writes = nameWrites(this.#daemon, this.#workers, worker, nowMs);
    if (writes !== "already-recorded") return writes;
    const hosts = database.workerRows.hosts(worker);
    // A removed host never takes over, or two removed hosts would take the name from each other for ever.
    if (hosts.length === 1 || this.#workers.stateOf(nodeId) === "removed") return [];
    const { runningDuplicates } = this;
    return takeoverWrites({ daemon: this.#daemon, workers: this.#workers, worker, hosts, runningDuplicates }, nowMs);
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
    return this.#startupWait.poll();
  }

  #reasonToWait(): string | undefined {
    const isRecording = this.#isRecordingName();
    const conflict = this.#wasUnknownAtStart ? this.nameConflict : undefined;
    if (conflict !== undefined) return conflict.message;
    return isRecording ? this.#recordingMessage : undefined;
  }

  /** Every agent waits for the record of its name. A new agent also waits for the record of its takeover. */
  #isRecordingName(): boolean {
    const recordedName = this.#daemon.database.workers.all().get(this.#daemon.nodeId);
    if (recordedName !== this.#worker) return true;
    if (!this.#wasUnknownAtStart) return false;
    return this.#isWriting || this.#pendingWrites().length > 0;
  }

  get #recordingMessage(): string {
    return `this agent is recording its worker's name, ${this.#worker}`;
  }

  /**
   * Rejects a write unless this agent holds its name. `patina register` would otherwise overwrite and delete the other
   * host's rows.
   */
  assertMayWrite(write: Write): void {
    const { refusal } = this;
    if (refusal === undefined) return;
    const isExempt = write.kind === "rows" && write.rows.every((row) => this.#isAllowedWithoutName(row));
    if (!isExempt) throw refusal;
  }

  #isAllowedWithoutName({ table, asOwner }: RowWrite): boolean {
    if (asOwner === true) return true; // Patina itself is deleting or restoring a removed worker's rows.
    if (table === this.#daemon.database.registrars.table) return false; // These leases belong to a worker.
    return table.startsWith("_patina_"); // Other internal records, such as drains and tokens, belong to no worker.
  }

  /** Why this agent may not act for its worker: another host holds the name, or the name is not recorded yet. */
  get refusal(): AppError | undefined {
    const { database, nodeId } = this.#daemon;
    const stateAllowsWrites = HOST_STATES[this.#workers.stateOf(nodeId)].writes;
    if (stateAllowsWrites && !this.#workers.isReplaced) return undefined;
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
}

/**
 * Lets this agent write its worker's rows only while it holds the worker's name, such as `iad-2`. Several hosts can
 * have the same name, for example when a host is replaced. The oldest host that is up, or may only be restarting, then
 * holds the name. Without this check, `patina register` on one host would overwrite and delete the other host's rows.
 *
 * An agent claims its name with up to two writes:
 *
 *   10:00   This host starts, and records the name `iad-2`. The old `iad-2` is still running, and remains the holder.
 *   10:05   The old host shuts down. This host records its takeover, and so becomes the holder.
 */
import { AppError, hlcToMs, type RowWrite, safeWallMsOf, type Write } from "@patina/base";
import { holderAt, HOST_STATES, withTakeover } from "@patina/endpoints";
import { shellWord } from "@patina/health";
import type { HostAgent } from "../machines/host-agent.ts";
import type { WorkerLiveness } from "../machines/worker-liveness.ts";
import { writeRows } from "./write-rows.ts";

export const REPLACED = "this worker was removed, and a new host has its name, so this agent takes no writes";
export const RENAME = "Stop this host, or give its worker another name.";

type Inputs = Pick<HostAgent, "database" | "nodeId" | "now" | "write" | "replica" | "log">;

export class OwnName {
  readonly #daemon: Inputs;
  readonly #workers: WorkerLiveness;
  readonly #name: string;
  /** Whether the region had no record of this agent when the agent started. */
  readonly #isNewAgent: boolean;
  /** Once this is set, no name conflict makes the agent unready again. */
  #isStartupWaitOver = false;
  #isWriting = false;

  constructor(daemon: Inputs, workers: WorkerLiveness) {
    this.#daemon = daemon;
    this.#workers = workers;
    this.#name = daemon.database.owners.self.worker;
    this.#isNewAgent = this.#recordedName === undefined && this.#tenure === undefined;
  }

  assertMayWrite(write: Write): void {
    const { writeRefusalError } = this;
    if (writeRefusalError === undefined) return;
    const isExempt = write.kind === "rows" && write.rows.every((row) => this.#isAllowedWithoutName(row));
    if (!isExempt) throw writeRefusalError;
  }

  #isAllowedWithoutName({ table, asOwner }: RowWrite): boolean {
    if (asOwner === true) return true; // Patina itself is deleting or restoring rows, as after a removal.
    // Internal records, such as drains and tokens, belong to no worker, so they are allowed. Leases do need the name.
    const leaseTable = this.#daemon.database.registrars.table;
    return table.startsWith("_patina_") && table !== leaseTable;
  }

  /** The error with which this agent refuses to act for its worker, if any. */
  get writeRefusalError(): AppError | undefined {
    const ownState = this.#workers.stateOf(this.#daemon.nodeId);
    const mayWrite = HOST_STATES[ownState].writes && !this.#workers.isReplaced;
    if (mayWrite) return undefined;

    // There are two possible causes. The first is that another host holds the name.
    const { nameConflict } = this;
    if (nameConflict !== undefined) return nameConflict;
    // The second is that the name is not recorded yet. If the disk rejects writes, return no refusal, so that the
    // caller's write fails with the disk's own error.
    if (this.#daemon.replica.is("unwritable")) return undefined;
    if (this.#daemon.replica.may("update-records"))
      return new AppError("not-ready", this.#recordingMessage, { hint: "Try again in a moment." });
    return new AppError("not-ready", `this agent must catch up with its region before it can write as ${this.#name}`, {
      hint: "Try again in a moment. If this continues, its /readyz says what it is waiting for.",
    });
  }

  /** The error that says that another host holds the name, or undefined if no other host does. */
  get nameConflict(): AppError | undefined {
    if (this.#workers.isReplaced) return new AppError("not-owner", REPLACED, { hint: RENAME });
    const olderNode = this.#workers.olderNameHolder;
    if (olderNode === undefined) return undefined;
    const message = `the worker's name ${this.#name} belongs to an older host, node ${olderNode}, so this agent takes no writes`;
    // A running host will keep the name, so the error is permanent. Otherwise, the name may soon become free.
    if (this.runningDuplicates.includes(olderNode)) return new AppError("not-owner", message, { hint: RENAME });
    return new AppError("not-ready", message, {
      hint: `That host's agent may only be restarting. Wait a minute, or if it is gone, run \`patina workers remove ${shellWord(this.#name)} --former\`.`,
    });
  }

  get runningDuplicates(): string[] {
    return this.#workers.reachableNodesOf(this.#name).filter((node) => node !== this.#daemon.nodeId);
  }

  // The wait at startup.

  /**
   * A starting agent stays unready until its name is recorded, or until that has proved impossible. It waits because
   * schedulers start writing, and scripts start draining, as soon as `/readyz` succeeds.
   */
  get unreadyReasons(): string[] {
    return this.#pollStartupWait();
  }

  /** Returns why the name keeps the agent unready. Ends the wait if nothing is outstanding. */
  #pollStartupWait(): string[] {
    const { replica } = this.#daemon;
    // An agent that has not caught up with its region is unready anyway, and cannot know yet who else has the name.
    if (this.#isStartupWaitOver || replica.is("behind")) return [];
    const reason = this.#reasonToWait();
    if (reason !== undefined && !replica.is("unwritable")) return [reason];
    this.#isStartupWaitOver = true;
    return [];
  }

  #reasonToWait(): string | undefined {
    const isNameRecorded = this.#recordedName === this.#name;
    if (!this.#isNewAgent) return isNameRecorded ? undefined : this.#recordingMessage;
    // A new agent also waits until no older host holds the name, and until the takeover is recorded.
    const isAllRecorded = isNameRecorded && !this.#isWriting && this.#dueWrites().length === 0;
    const conflict = this.nameConflict;
    if (conflict !== undefined) return conflict.message;
    return isAllRecorded ? undefined : this.#recordingMessage;
  }

  get #recordingMessage(): string {
    return `this agent is recording its worker's name, ${this.#name}`;
  }

  // The claim to the name.

  /** Starts writing the name or the takeover if one is due. Call it every second, and whenever workers change. */
  tick(): void {
    const rows = this.#isWriting ? [] : this.#dueWrites();
    if (rows.length === 0) {
      // The wait must end even if nobody requests `/readyz`.
      this.#pollStartupWait();
      return;
    }
    this.#isWriting = true;
    void writeRows(this.#daemon, rows)
      .then(() => this.#workers.refresh())
      .catch((err: unknown) => {
        // The agent may not be accepting writes yet. End the startup wait anyway. The next call retries the write.
        this.#isStartupWaitOver = true;
        this.#daemon.log.debug({ err }, "cannot name this agent's worker yet");
      })
      .finally(() => (this.#isWriting = false));
  }

  #dueWrites(): RowWrite[] {
    const { database, nodeId, replica } = this.#daemon;
    // The records' times decide which host is the newer. Use a time after the replica's latest write, in case this
    // host's clock is behind.
    const nowMs = Math.max(Math.floor(safeWallMsOf(this.#daemon.now())), hlcToMs(database.highWater()) + 1);
    const missingRows = database.workers.buildNameWrites(nodeId, this.#name);
    if (missingRows.length === 0) return this.#takeoverWrites(nowMs);
    // Catch up first. A host that has lost its disk cannot see its earlier records yet, and would record itself as new.
    if (!replica.may("update-records")) return [];
    // A restore can delete the name row and keep the tenure. The old tenure then still applies.
    const lostNameInRestore = this.#tenure !== undefined && this.#recordedName === undefined;
    const isNewHost = !lostNameInRestore && this.#workers.isDistinct;
    return isNewHost ? [...missingRows, this.#tenureWrite(nowMs, [])] : missingRows;
  }

  /** Returns the writes that are due now: the clean-up after another host's shutdown, and the takeover itself. */
  #takeoverWrites(nowMs: number): RowWrite[] {
    const { database, nodeId } = this.#daemon;
    const hosts = database.workerRows.hosts(this.#name);
    if (hosts.length === 1) return []; // No other host has had the name.
    // A removed host never takes over, or two removed hosts would take the name from each other for ever.
    if (this.#workers.stateOf(nodeId) === "removed") return [];
    const { runningDuplicates } = this;
    const ownHost = hosts.find(({ nodes }) => nodes.includes(nodeId));
    if (ownHost === undefined) return [];
    const gotNameAtMs = this.#tenure?.atMs ?? 0; // Without a record, the host has always had the name.

    const otherNodes = hosts.filter((host) => host !== ownHost).flatMap(({ nodes }) => nodes);
    const cleanup = runningDuplicates.length === 0 ? this.#shutdownCleanupWrites(otherNodes, gotNameAtMs) : [];
    const isHolder = holderAt(hosts, Infinity) === ownHost;
    if (isHolder || this.#mustWaitForOlderHost(runningDuplicates)) return cleanup;
    return [...cleanup, this.#tenureWrite(gotNameAtMs, withTakeover(ownHost, nowMs))];
  }

  #mustWaitForOlderHost(runningDuplicates: readonly string[]): boolean {
    const { members } = this.#daemon.database;
    const { olderNodes } = this.#workers;
    // Wait while an older host may be running. Do not wait for a stopped host, even if it is only restarting: a row
    // that is assigned to the name in the meantime is meant for this host.
    if (olderNodes.some((node) => runningDuplicates.includes(node) || this.#workers.stateOf(node) === "awaited"))
      return true;
    // Before taking over a second time, also wait until the region has recorded the older hosts as gone. Two hosts that
    // can reach the region, but not each other, would otherwise pass the name back and forth.
    const hasTakenOverBefore = (this.#tenure?.detail ?? []).length > 0;
    const isGone = (node: string): boolean => members.departure(node) !== undefined || !members.roster().includes(node);
    return hasTakenOverBefore && !olderNodes.every(isGone);
  }

  /**
   * When the old host shut down, it drained the name, which would keep traffic from this host too. These writes clear
   * that drain. They also evict the old host, so that nobody waits for it to restart.
   */
  #shutdownCleanupWrites(otherNodes: readonly string[], gotNameAtMs: number): RowWrite[] {
    const { orders, members } = this.#daemon.database;
    const { shutdown } = orders.of(this.#name);
    if (shutdown === undefined) return [];
    // A record from an earlier release names no node. If this host got the name only later, another host wrote it.
    const stopped = otherNodes.filter((node) =>
      shutdown.detail === "" ? shutdown.atMs < gotNameAtMs : node === shutdown.detail,
    );
    if (stopped.length === 0) return [];
    const evictions = stopped.flatMap((node) => members.eviction(node) ?? []);
    return [orders.buildCancellation(this.#name, "shutdown", this.#daemon.now().wallMs), ...evictions];
  }

  get #recordedName(): string | undefined {
    return this.#daemon.database.workers.all().get(this.#daemon.nodeId);
  }

  /** The record of when this host got the name (10:00 above), and of when it took over (10:05). */
  get #tenure() {
    return this.#daemon.database.orders.of(this.#name)[`tenure/${this.#daemon.nodeId}`];
  }

  #tenureWrite(gotNameAtMs: number, takeoverTimes: number[]): RowWrite {
    const { database, nodeId } = this.#daemon;
    return database.orders.buildWrite(this.#name, `tenure/${nodeId}` as const, gotNameAtMs, takeoverTimes);
  }
}

/**
 * Writes this agent's worker name, such as `iad-2`, to the region's replicated records. If an older host had the same
 * name, a second write records that this host has taken over. A starting agent stays unready until this is done,
 * because schedulers start writing, and scripts start draining, as soon as `/readyz` succeeds.
 */
import type { AppError } from "@patina/base";
import { dueNameWrites, type NameContext } from "./due-name-writes.js";
import { isUnknownToRegion } from "./name-record.js";
import { StartupWait } from "./startup-wait.js";
import { writeRows } from "./write-rows.js";

export class NameClaim {
  readonly #context: NameContext;
  /** Returns an error while another host holds the same name. */
  readonly #findConflict: () => AppError | undefined;
  /** False if the region already knew this agent when it started. */
  readonly #isNewAgent: boolean;
  /** Keeps the agent unready until a call of `poll` finds no reason to wait. The wait then ends for good. */
  readonly startupWait: StartupWait;
  #isWriting = false;

  constructor(context: NameContext, findConflict: () => AppError | undefined) {
    this.#context = context;
    this.#findConflict = findConflict;
    this.#isNewAgent = isUnknownToRegion(context.daemon, context.name);
    this.startupWait = new StartupWait(context.daemon, () => this.#reasonToWait());
  }

  /** Starts writing the records that are still missing, unless a write is in progress. It is called every second. */
  writeDueRecords(): void {
    const { daemon, workers } = this.#context;
    const rows = this.#isWriting ? [] : dueNameWrites(this.#context);
    if (rows.length === 0) {
      // Check whether the agent is ready now, because the wait must end even if nobody requests `/readyz`.
      this.startupWait.poll();
      return;
    }
    this.#isWriting = true;
    void writeRows(daemon, rows)
      .then(() => workers.refresh())
      .catch((err: unknown) => {
        // The agent may not be accepting writes yet. It stops waiting for its name, and the next call tries again.
        this.startupWait.end();
        daemon.log.debug({ err }, "cannot name this agent's worker yet");
      })
      .finally(() => (this.#isWriting = false));
  }

  #reasonToWait(): string | undefined {
    const { daemon, name } = this.#context;
    const isNameRecorded = daemon.database.workers.all().get(daemon.nodeId) === name;
    if (!this.#isNewAgent) return isNameRecorded ? undefined : this.recordingMessage;

    // A new agent also waits until any older host with its name has gone, and it has recorded its takeover.
    const isAllRecorded = isNameRecorded && !this.#isWriting && dueNameWrites(this.#context).length === 0;
    const conflict = this.#findConflict();
    if (conflict !== undefined) return conflict.message;
    return isAllRecorded ? undefined : this.recordingMessage;
  }

  get recordingMessage(): string {
    return `this agent is recording its worker's name, ${this.#context.name}`;
  }
}

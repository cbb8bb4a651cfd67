/**
 * Records this agent's worker name, such as `iad-2`, in the region's replicated tables. If an older host had the same
 * name, a second write records the "takeover": that this host now holds the name.
 *
 * A starting agent stays unready until its name is recorded, or until an attempt to record it has failed. It waits
 * because schedulers start writing, and scripts start draining, as soon as `/readyz` succeeds. An agent that is new to
 * the region also waits for the takeover.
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
  /** Whether the region had no record of this agent when the agent started. */
  readonly #isNewAgent: boolean;
  /** Keeps the agent unready. The wait ends for good once `startupWait.poll` finds no reason to wait. */
  readonly startupWait: StartupWait;
  #isWriting = false;

  constructor(context: NameContext, findConflict: () => AppError | undefined) {
    this.#context = context;
    this.#findConflict = findConflict;
    this.#isNewAgent = isUnknownToRegion(context.daemon, context.name);
    this.startupWait = new StartupWait(context.daemon, () => this.#reasonToWait());
  }

  /** Starts writing the name or the takeover if one is due, unless a write is in progress. Call it every second. */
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
        // The agent may not be accepting writes yet. End the startup wait anyway. The next call retries the write.
        this.startupWait.end();
        daemon.log.debug({ err }, "cannot name this agent's worker yet");
      })
      .finally(() => (this.#isWriting = false));
  }

  #reasonToWait(): string | undefined {
    const { daemon, name } = this.#context;
    const isNameRecorded = daemon.database.workers.all().get(daemon.nodeId) === name;
    if (!this.#isNewAgent) return isNameRecorded ? undefined : this.recordingMessage;

    // A new agent also waits until no older host holds the name, and until the takeover is recorded.
    const isAllRecorded = isNameRecorded && !this.#isWriting && dueNameWrites(this.#context).length === 0;
    const conflict = this.#findConflict();
    if (conflict !== undefined) return conflict.message;
    return isAllRecorded ? undefined : this.recordingMessage;
  }

  get recordingMessage(): string {
    return `this agent is recording its worker's name, ${this.#context.name}`;
  }
}

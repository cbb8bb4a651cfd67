/**
 * Saves the rows that restores have reverted, while the agent serves the new data. Each old data directory with a
 * marker gets a child process, which is tried again until it succeeds. All state is in those directories, so the next
 * agent continues where a stopped one left off.
 */
import { existsSync, readFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import type { UnsavedRows } from "@patina/api";
import { AppError, messageOf } from "@patina/base";
import { moveDurably, OneShotProcess, removeDurably, writeDurably } from "@patina/system";
import type { SaveRequest } from "./reverted-rows.ts";
import type { Say } from "./start-options.ts";
import { findUnsavedDirectories, type OldDirectory, SAVED_MARKER, UNSAVED_MARKER } from "../salvage/pending-files.ts";

export const SAVING_LIMITS = {
  /** The pause after a failure doubles from the minimum to the maximum. */
  retryMinMs: 1000,
  retryMaxMs: 300_000,
  /** How often the saver checks whether the agent is still settling. */
  settlingCheckMs: 100,
  /** The work counts as failing after this many failures in a row. */
  failuresMax: 3,
  /** How long a request for the list of files waits. The command of 0.7.0 gives up after 30 s. */
  listWaitMs: 20_000,
};

/** Holds the reason why the work keeps failing, so that a restart does not hide the finding. */
const FAILURE_FILE = "unsaved-rows.failure";

export type LogLine = Parameters<Say>;

export interface RowSaverOptions extends Pick<SaveRequest, "nodeDir" | "databasePath"> {
  readonly say: Say;
  /** Called when a directory's rows have been saved, or have begun to count as failing. */
  readonly onChanged: () => void;
  /** The work waits while this is true, so that it takes no CPU time from the peers and clients that are reconnecting. */
  readonly isSettling?: () => boolean;
  readonly limits?: typeof SAVING_LIMITS;
}

export class RowSaver {
  readonly #options: RowSaverOptions;
  readonly #limits: typeof SAVING_LIMITS;
  readonly #nodeDir: string;
  readonly #child = new OneShotProcess<SaveRequest>(
    new URL("./row-saver.worker.ts", import.meta.url),
    "saving reverted rows",
  );
  readonly #closing = new AbortController();
  /** The reasons in the failure files, by directory. A full disk may have refused those files. */
  readonly #failures = new Map<string, string>();
  /** Resolves once every directory is saved or failing, or the saver has closed. */
  readonly #settled = Promise.withResolvers<undefined>();
  readonly #running: Promise<void>;

  /** Begins the work. Only a switch adds a directory, and each switch starts a new agent. */
  constructor(options: RowSaverOptions) {
    this.#options = options;
    this.#limits = options.limits ?? SAVING_LIMITS;
    this.#nodeDir = resolve(options.nodeDir);
    this.#running = this.#run().finally(() => this.#settled.resolve(undefined));
  }

  unsaved(): UnsavedRows[] {
    return findUnsavedDirectories(this.#nodeDir).map(({ path, generation }) => {
      const failure = this.#failures.get(path) ?? readFailure(path);
      return { rollback: generation, path, ...(failure !== undefined && { failure }) };
    });
  }

  /** The text of the finding `unsaved-rows`. */
  get fault(): string | undefined {
    const texts = this.unsaved().flatMap(({ rollback, path, failure }) =>
      failure === undefined
        ? []
        : `cannot save the rows that were reverted when generation ${rollback} began: ${failure}. The agent keeps trying, and needs ${path} until it succeeds. To give up those rows and release that directory, delete the file ${join(path, UNSAVED_MARKER)}`,
    );
    return texts.length === 0 ? undefined : texts.join(". Also, it ");
  }

  /** Waits for the work that is not failing. Throws `not-ready` if some of it is left after the limit. */
  async untilSettled(): Promise<void> {
    if (this.#inProgress() === undefined) return;
    const waited = new AbortController();
    const limit = delay(this.#limits.listWaitMs, undefined, { signal: waited.signal });
    await Promise.race([this.#settled.promise, limit]).finally(() => waited.abort());
    const left = this.#inProgress();
    if (left === undefined) return;
    const message = `this agent is still saving the rows that were reverted when generation ${left.rollback} began`;
    throw new AppError("not-ready", message, { hint: "Try again in a minute." });
  }

  /** Kills the child process, which must not go on reading a directory that is about to be moved. */
  async close(): Promise<void> {
    this.#closing.abort();
    await this.#child.close();
    await this.#running;
  }

  #inProgress(): UnsavedRows | undefined {
    return this.unsaved().find(({ failure }) => failure === undefined);
  }

  async #run(): Promise<void> {
    const { signal } = this.#closing;
    const { retryMinMs, retryMaxMs, settlingCheckMs } = this.#limits;
    while (this.#options.isSettling?.() === true && !signal.aborted) await delay(settlingCheckMs);
    for (let attempt = 1; ; attempt++) {
      for (const directory of findUnsavedDirectories(this.#nodeDir)) await this.#attempt(directory, attempt);
      if (this.#inProgress() === undefined) this.#settled.resolve(undefined);
      if (findUnsavedDirectories(this.#nodeDir).length === 0) return;
      await delay(Math.min(retryMinMs * 2 ** (attempt - 1), retryMaxMs), undefined, { signal }).catch(() => undefined);
      if (signal.aborted) return;
    }
  }

  async #attempt({ path: dir, generation }: OldDirectory, attempt: number): Promise<void> {
    const { databasePath, say, onChanged } = this.#options;
    const marker = join(dir, UNSAVED_MARKER);
    try {
      const lines = (await this.#child.run({ dir, generation, nodeDir: this.#nodeDir, databasePath })) as LogLine[];
      for (const [message, details] of lines) say(message, { ...details, dir });
      removeDurably(join(dir, FAILURE_FILE));
      // The agent's own thread moves the marker, so that no round of findings sees half of the change.
      moveDurably(marker, join(dir, SAVED_MARKER));
    } catch (thrown) {
      if (this.#closing.signal.aborted || !existsSync(marker)) return;
      say("cannot save the rows that the checkpoint lacks", { dir, attempt, reason: messageOf(thrown) });
      if (attempt < this.#limits.failuresMax) return;
      this.#noteFailure(dir, messageOf(thrown));
    }
    if (!this.#closing.signal.aborted) onChanged();
  }

  #noteFailure(dir: string, reason: string): void {
    this.#failures.set(dir, reason);
    try {
      writeDurably(join(dir, FAILURE_FILE), reason);
    } catch {
      // The next agent finds the reason again after its first few attempts.
    }
  }
}

function readFailure(dir: string): string | undefined {
  try {
    return readFileSync(join(dir, FAILURE_FILE), "utf8");
  } catch {
    return undefined;
  }
}

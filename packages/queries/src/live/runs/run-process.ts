/**
 * The live-query thread's handle on one child process (`run.worker.ts`), which executes live queries in full, one at a
 * time. It starts the process, sends it a query, and collects the result in chunks. If the query exceeds its deadline
 * or its memory limit, the process is killed, because SQLite cannot be interrupted in any other way.
 */
import { type ChildProcess, fork } from "node:child_process";
import { AppError } from "@patina/base";
import type { Run, RunRequest } from "../../engine/whole-runs.ts";
import { watchMemory } from "../../readers/memory.ts";
import type { LiveQueriesConfig } from "../config.ts";
import { errorOf, type LiveFailure } from "../protocol.ts";

export type ToRun =
  | { readonly kind: "open"; readonly path: string }
  | { readonly kind: "run"; readonly order: RunRequest; readonly rowsPerChunk: number };

export type FromRun =
  | { readonly kind: "ready" }
  | ({ readonly kind: "chunk" } & Pick<Run, "rows" | "matches">)
  | ({ readonly kind: "done"; readonly cpuMs: number } & Omit<Run, "rows" | "matches">)
  | { readonly kind: "failed"; readonly failure: LiveFailure };

/** A process that is not ready within this time is killed. */
const START_WITHIN_MS = 30_000;

export class RunProcess {
  /** Resolves when the process has exited. */
  readonly gone: Promise<void>;
  readonly #child: ChildProcess;
  readonly #config: LiveQueriesConfig;
  readonly #inbox: FromRun[] = [];
  /** Ends the wait in `#nextWithin`, when a message arrives or the process is killed. */
  #wake: (() => void) | undefined;
  #isReady = false;
  #exitReason: AppError | undefined;

  constructor(path: string, config: LiveQueriesConfig) {
    this.#config = config;
    this.#child = fork(new URL("./run.worker.ts", import.meta.url), {
      serialization: "advanced",
      stdio: ["ignore", "ignore", "pipe", "ipc"],
    });
    this.#child.stderr?.on("data", (text: Buffer) => process.stderr.write(text));
    this.#child.on("message", (message) => {
      this.#inbox.push(message as FromRun);
      this.#wake?.();
    });
    this.gone = new Promise<string>((resolve) => {
      this.#child.on("exit", (status, signal) => resolve(signal ?? `status ${status}`));
      this.#child.on("error", (thrown) => resolve(thrown.message)); // The process never started, so no `exit` follows.
    }).then((why) => this.kill(lost(why)));
    this.#send({ kind: "open", path });
  }

  get isAlive(): boolean {
    return this.#exitReason === undefined;
  }

  get isReady(): boolean {
    return this.#isReady;
  }

  async ready(): Promise<void> {
    if (!this.#isReady)
      await this.#nextWithin(START_WITHIN_MS, () => lost(`it did not start within ${START_WITHIN_MS} ms`));
    this.#isReady = true;
  }

  /** Throws the query's error, `sql-deadline`, `sql-memory`, or the reason for which the process was killed. */
  async run(order: RunRequest): Promise<Run & { readonly cpuMs: number }> {
    const { rowsPerChunk, runBytesMax } = this.#config;
    const stopWatching = watchMemory(this.#child.pid, runBytesMax, () => this.kill(tooLarge(runBytesMax)));
    this.#send({ kind: "run", order, rowsPerChunk });
    return this.#receive().finally(stopWatching);
  }

  async #receive(): ReturnType<RunProcess["run"]> {
    const { deadlineMs } = this.#config;
    const chunks: Pick<Run, "rows" | "matches">[] = [];
    for (;;) {
      const message = await this.#nextWithin(deadlineMs, () => tooSlow(deadlineMs));
      if (message.kind === "failed") throw errorOf(message.failure);
      if (message.kind === "chunk") chunks.push(message);
      if (message.kind !== "done") continue;
      return {
        ...message,
        rows: chunks.flatMap(({ rows }) => rows),
        matches: chunks.flatMap(({ matches }) => matches),
      };
    }
  }

  /** Kills the process. A run in progress fails with the reason of the first call. */
  kill(reason: AppError = lost("it was no longer needed")): void {
    this.#exitReason ??= reason;
    this.#child.kill("SIGKILL");
    this.#wake?.();
  }

  /** Returns the process's next message. If none arrives in time, kills the process and throws `timeoutError()`. */
  async #nextWithin(withinMs: number, timeoutError: () => AppError): Promise<FromRun> {
    if (this.#inbox.length === 0 && this.isAlive) {
      await new Promise<void>((resolve) => {
        // Node runs timers before it reads messages, so after a stall the answer may already have arrived.
        const timer = setTimeout(() => setImmediate(resolve), withinMs);
        this.#wake = () => resolve(clearTimeout(timer));
      });
    }
    if (this.#exitReason !== undefined) throw this.#exitReason;
    const message = this.#inbox.shift();
    if (message !== undefined) return message;
    this.kill();
    throw timeoutError();
  }

  /** Errors are ignored, because sending fails only while the process is exiting, which the `exit` event reports. */
  #send(message: ToRun): void {
    if (this.#child.connected) this.#child.send(message, () => undefined);
  }
}

function lost(why: string): AppError {
  return new AppError("internal", `the process of a live query ended (${why})`, { hint: "Subscribe again." });
}

function tooLarge(bytesMax: number): AppError {
  return new AppError("sql-memory", `the live query needs more than ${bytesMax / 2 ** 20} MiB of memory`, {
    hint: "Narrow it, or select rows instead of joining them into large values.",
  });
}

function tooSlow(deadlineMs: number): AppError {
  return new AppError("sql-deadline", `the live query ran longer than ${deadlineMs} ms`, {
    hint: "Narrow it, or add an index.",
  });
}

/**
 * Runs rare work of seconds or minutes in a process that ends with it. A thread would leave its memory with the agent's allocator, which
 * does not return it to the system. One request runs at a time, since the agent also starts such work by itself.
 */
import { type ChildProcess, fork } from "node:child_process";
import { Worker } from "node:worker_threads";
import { AppError } from "@patina/base";
import pLimit from "p-limit";
import { waitForFarAddresses } from "../far-addresses.js";
import { everySeconds } from "../repeat.js";
import { becomeExpendable } from "./expendable.js";
import { errorOf, replyTo, stopping, type ThreadReply, workFailed } from "./reply.js";
import { lowerHelperThreadPriority, lowerThreadPriority } from "./thread-priority.js";

/** Further requests are refused: they would wait too long. */
export const REQUESTS_WAITING_MAX = 8;
/** A frozen process is killed after this time, since a base keeps the write-ahead log from starting over. */
const SILENT_SECONDS_MAX = 60;

/** Runs in a thread, because the main thread may be busy in SQLite for minutes. */
const GIVE_SIGNS_OF_LIFE = `setInterval(() => require("node:fs").writeSync(1, "."), 500)`;
/** A terminal or a supervisor sends these to the agent's whole group of processes. */
const STOP_SIGNALS: readonly unknown[] = ["SIGTERM", "SIGINT"];

export interface OneShotOptions {
  /** Deletes what a killed process has left, before the next one starts. */
  readonly cleanUp?: () => Promise<void>;
  readonly silentSecondsMax?: number;
}

export class OneShotProcess<Request> {
  readonly #program: URL;
  readonly #what: string;
  readonly #options: OneShotOptions;
  readonly #turns = pLimit(1);
  #last: { readonly child: ChildProcess; readonly ended: Promise<unknown> } | undefined;
  #isClosed = false;

  /** `program` calls `answerOnce`; errors describe the work as `what`. */
  constructor(program: URL, what: string, options: OneShotOptions = {}) {
    this.#options = options;
    this.#program = program;
    this.#what = what;
  }

  /**
   * Resolves with the answer, once the process has ended. Throws `too-many` when the queue is full, `not-ready` when closed meanwhile,
   * `internal` when the process died or froze, and the work's own error.
   */
  async run(request: Request): Promise<unknown> {
    if (this.#turns.pendingCount >= REQUESTS_WAITING_MAX) {
      throw new AppError(
        "too-many",
        `this agent is ${this.#what}, and ${REQUESTS_WAITING_MAX} more requests are waiting`,
        {
          hint: "Wait for it, or ask another agent.",
        },
      );
    }
    return this.#turns(async () => this.#perform(request));
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#last?.child.kill("SIGKILL");
    await this.#last?.ended;
  }

  async #perform(request: Request): Promise<unknown> {
    if (this.#isClosed) throw stopping();
    const child = fork(this.#program, { serialization: "advanced", stdio: ["ignore", "pipe", "pipe", "ipc"] });
    const ended = outcomeOf(child, this.#options.silentSecondsMax ?? SILENT_SECONDS_MAX);
    this.#last = { child, ended };
    // Without a callback, a process that has died would also raise an error event.
    if (child.connected) child.send({ request }, () => undefined);
    const outcome = await ended;
    if (typeof outcome === "string") {
      await this.#options.cleanUp?.();
      throw this.#isClosed || STOP_SIGNALS.includes(child.signalCode) ? stopping() : workFailed(this.#what, outcome);
    }
    if (!outcome.ok) throw errorOf(outcome);
    return outcome.result;
  }
}

/** Waits until the process has ended. Returns its reply, or why it has given none. */
async function outcomeOf(child: ChildProcess, silentSecondsMax: number): Promise<ThreadReply | string> {
  let reply: ThreadReply | string | undefined;
  let silentSeconds = 0;
  child.stdout?.on("data", () => (silentSeconds = 0));
  const stopWatching = everySeconds(1, () => {
    if (++silentSeconds <= silentSecondsMax) return;
    reply ??= `its process gave no sign of life for ${silentSecondsMax} s, and was killed`;
    child.kill("SIGKILL");
  });
  // A child that inherits a pipe makes it blocking for the agent, too.
  child.stderr?.on("data", (text: Buffer) => process.stderr.write(text));
  child.once("message", (message) => {
    reply = message as ThreadReply;
    child.kill("SIGKILL");
  });
  return new Promise<ThreadReply | string>((resolve) => {
    child.on("exit", (status, signal) => resolve(reply ?? `its process ended with ${signal ?? `status ${status}`}`));
    child.on("error", (thrown) => resolve(thrown.message)); // The process never started, so no `exit` event follows.
  }).finally(stopWatching);
}

/** The side of the process: performs its agent's request with low priority. */
export function answerOnce<Request>(perform: (request: Request) => unknown): void {
  waitForFarAddresses();
  lowerHelperThreadPriority();
  becomeExpendable();
  new Worker(GIVE_SIGNS_OF_LIFE, { eval: true }).unref();
  lowerThreadPriority();
  process.once("message", ({ request }: { request: Request }) => {
    void replyTo(0, () => perform(request)).then((reply) => process.send?.(reply));
  });
}

/**
 * Runs an occasional long job, such as a full checkpoint, in a child process that exits when the job is done. A thread
 * would leave its memory with the agent's allocator, which does not return it to the system. Jobs are queued and run
 * one at a time, because the agent also starts such jobs by itself.
 */
import { type ChildProcess, fork } from "node:child_process";
import { AppError } from "@patina/base";
import pLimit from "p-limit";
import { raiseConnectAttemptTimeout } from "../connect-timeout.ts";
import { startHeartbeats, superviseChild } from "./child-supervision.ts";
import { becomeExpendable } from "./expendable.ts";
import { errorOf, replyTo, stoppingError, workFailed } from "./reply.ts";
import { lowerHelperThreadPriority, lowerThreadPriority } from "./thread-priority.ts";

/** The length of the queue. Further requests are rejected, because they would wait too long. */
export const REQUESTS_WAITING_MAX = 8;
/**
 * A child that sends no heartbeat for this long is killed. A frozen full checkpoint would otherwise keep SQLite from
 * restarting its write-ahead log.
 */
const SILENT_SECONDS_MAX = 60;

/**
 * Terminals and supervisors send these signals to the agent's whole process group, so they mean that it is stopping.
 */
const STOP_SIGNALS: readonly unknown[] = ["SIGTERM", "SIGINT"];

export interface OneShotOptions {
  /** Deletes what a killed process has left behind, before the next one starts. */
  readonly cleanUp?: () => Promise<void>;
  readonly silentSecondsMax?: number;
}

export class OneShotProcess<Request> {
  readonly #program: URL;
  readonly #what: string;
  readonly #options: OneShotOptions;
  readonly #queue = pLimit(1);
  /** The most recent child process, and a promise that resolves when it has exited. */
  #latestRun: { readonly child: ChildProcess; readonly exited: Promise<unknown> } | undefined;
  #isClosed = false;

  /** `program` must call `serveOneRequest`. `what` describes the job in error messages, as in "this agent is …". */
  constructor(program: URL, what: string, options: OneShotOptions = {}) {
    this.#options = options;
    this.#program = program;
    this.#what = what;
  }

  /**
   * Resolves with the job's result once the process has exited, or throws the job's own error. It also throws
   * `too-many` if the queue is full, `not-ready` if `close` was called, and `internal` if the process died or froze.
   */
  async run(request: Request): Promise<unknown> {
    if (this.#queue.pendingCount >= REQUESTS_WAITING_MAX) {
      throw new AppError(
        "too-many",
        `this agent is ${this.#what}, and ${REQUESTS_WAITING_MAX} more requests are waiting`,
        {
          hint: "Try again later, or ask another agent.",
        },
      );
    }
    return this.#queue(async () => this.#perform(request));
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#latestRun?.child.kill("SIGKILL");
    await this.#latestRun?.exited;
  }

  async #perform(request: Request): Promise<unknown> {
    if (this.#isClosed) throw stoppingError();
    const child = fork(this.#program, { serialization: "advanced", stdio: ["ignore", "pipe", "pipe", "ipc"] });
    const exited = superviseChild(child, this.#options.silentSecondsMax ?? SILENT_SECONDS_MAX);
    this.#latestRun = { child, exited };
    // Without a callback, sending to a process that has died would also emit an `error` event.
    if (child.connected) child.send({ request }, () => undefined);
    const outcome = await exited;
    if (outcome.kind === "died") {
      await this.#options.cleanUp?.();
      const isAgentStopping = this.#isClosed || STOP_SIGNALS.includes(child.signalCode);
      throw isAgentStopping ? stoppingError() : workFailed(this.#what, outcome.reason);
    }
    const { reply } = outcome;
    if (!reply.ok) throw errorOf(reply);
    return reply.result;
  }
}

/** The entry point of the child process, which performs the agent's one request, at low priority by default. */
export function serveOneRequest<Request>(perform: (request: Request) => unknown, { isUrgent = false } = {}): void {
  raiseConnectAttemptTimeout();
  lowerHelperThreadPriority();
  becomeExpendable();
  startHeartbeats();
  if (!isUrgent) lowerThreadPriority();
  process.once("message", ({ request }: { request: Request }) => {
    // There is only one request, so the reply's ticket number does not matter.
    void replyTo(0, () => perform(request)).then((reply) => process.send?.(reply));
  });
}

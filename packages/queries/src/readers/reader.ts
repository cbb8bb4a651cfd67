/**
 * The agent's handle on one child process of `ReaderPool`, which runs users' SQL. It starts the process, turns the
 * exchange of messages into promises, and kills the process on request. If the process exits, its pending request
 * fails.
 */
import { type ChildProcess, fork } from "node:child_process";
import { AppError, asAppError } from "@patina/base";
import type { ReaderReply, ReaderRequest, ReaderSettings } from "./protocol.ts";

/** Callers must wait for `started`, and then send only one request at a time. */
export class Reader {
  /**
   * Resolves when the process is ready for requests. If the start fails, the process is killed, and this rejects with
   * the reason.
   */
  readonly started: Promise<void>;
  readonly #process: ChildProcess;
  #pending: { resolve: (reply: ReaderReply) => void; reject: (error: Error) => void } | undefined;
  /** Set once the process is being killed or has exited. `#gone` resolves only when it has really exited. */
  #exitReason: AppError | undefined;
  readonly #gone: Promise<void>;
  #isGone = false;
  #hasStarted = false;

  constructor(program: URL, settings: ReaderSettings, startMs: number, onGone: () => void) {
    this.#process = fork(program, {
      serialization: "advanced",
      stdio: ["ignore", "ignore", "pipe", "ipc"],
    });
    // The child's stderr is forwarded instead of inherited, because a child that inherits a pipe makes it blocking for
    // the agent too.
    this.#process.stderr?.on("data", (text: Buffer) => process.stderr.write(text));
    this.#process.on("message", (reply) => this.#onReply(reply as ReaderReply));
    this.#gone = new Promise((resolve) => {
      const gone = (why: string): void => {
        this.#isGone = true;
        resolve();
        void this.kill(
          new AppError("internal", `a reader process ended unexpectedly (${why})`, { hint: "Ask again." }),
        );
        onGone();
      };
      this.#process.on("exit", (status, signal) => gone(signal ?? `status ${status}`));
      this.#process.on("error", (thrown) => gone(thrown.message)); // A failed start emits no `exit` event.
    });
    this.started = this.#start(settings, startMs);
    this.started.catch(() => undefined); // Avoids an unhandled rejection if the first caller has stopped waiting.
  }

  get hasStarted(): boolean {
    return this.#hasStarted;
  }

  get hasEnded(): boolean {
    return this.#exitReason !== undefined;
  }

  get pid(): number | undefined {
    return this.#process.pid;
  }

  /** A killed process releases its locks only once it has exited. */
  async waitForExitIfKilled(): Promise<void> {
    if (this.#exitReason !== undefined) await this.#gone;
  }

  async ask(request: ReaderRequest): Promise<ReaderReply> {
    if (this.#exitReason !== undefined) throw this.#exitReason;
    return new Promise((resolve, reject) => {
      this.#pending = { resolve, reject };
      this.#send(request);
    });
  }

  cancel(): void {
    if (this.#exitReason === undefined) this.#send({ kind: "cancel" });
  }

  /** Kills the process. Pending and later requests fail with the error of the first call. */
  async kill(error: AppError): Promise<void> {
    this.#exitReason ??= error;
    this.#pending?.reject(this.#exitReason);
    this.#pending = undefined;
    if (this.#isGone) return;
    this.#process.kill("SIGKILL");
    await this.#gone;
  }

  async #start(settings: ReaderSettings, startMs: number): Promise<void> {
    const endIfStarting = (): void => {
      if (!this.#hasStarted) void this.kill(notStarted(startMs));
    };
    // Node runs timers before it reads messages, so after a stall of the agent the answer may already have arrived.
    const timer = setTimeout(() => setImmediate(endIfStarting), startMs);
    try {
      await this.ask({ kind: "open", settings });
      this.#hasStarted = true;
    } catch (thrown) {
      void this.kill(asAppError(thrown));
      throw thrown;
    } finally {
      clearTimeout(timer);
    }
  }

  /** Errors are ignored, because sending fails only while the process is exiting, which the `exit` event reports. */
  #send(request: ReaderRequest): void {
    this.#process.send(request, () => undefined);
  }

  #onReply(reply: ReaderReply): void {
    const pending = this.#pending;
    this.#pending = undefined;
    if (reply.kind !== "failed") return pending?.resolve(reply);
    const hint = reply.hint === undefined ? {} : { hint: reply.hint };
    pending?.reject(new AppError(reply.code, reply.message, { ...hint, details: reply.details }));
  }
}

function notStarted(startMs: number): AppError {
  return new AppError("internal", `a reader process did not start within ${startMs} ms, and was killed`, {
    hint: "Send the request again. If it fails again, check the host's CPU, memory and disk.",
  });
}

/** One process of a pool, as the agent sees it. */
import { type ChildProcess, fork } from "node:child_process";
import { AppError } from "@patina/base";
import type { ReaderReply, ReaderRequest, ReaderSettings } from "./protocol.js";

/** It runs one request at a time. */
export class Reader {
  readonly #process: ChildProcess;
  #pending: { resolve: (reply: ReaderReply) => void; reject: (error: Error) => void } | undefined;
  #ended: AppError | undefined;
  readonly #gone: Promise<void>;
  #isGone = false;

  constructor(program: URL, settings: ReaderSettings, onGone: () => void) {
    this.#process = fork(program, {
      serialization: "advanced",
      stdio: ["ignore", "ignore", "pipe", "ipc"],
    });
    // A child that inherits a pipe makes it blocking for the agent, too.
    this.#process.stderr?.on("data", (text: Buffer) => process.stderr.write(text));
    this.#process.on("message", (reply) => this.#onReply(reply as ReaderReply));
    this.#gone = new Promise((resolve) => {
      const gone = (why: string): void => {
        this.#isGone = true;
        resolve();
        void this.end(new AppError("internal", `a reader process ended unexpectedly (${why})`, { hint: "Ask again." }));
        onGone();
      };
      this.#process.on("exit", (status, signal) => gone(signal ?? `status ${status}`));
      this.#process.on("error", (thrown) => gone(thrown.message)); // The process never started, so no `exit` event follows.
    });
    this.#send({ kind: "open", settings });
  }

  get pid(): number | undefined {
    return this.#process.pid;
  }

  /** Resolves once a killed process has ended and holds no lock any more, and at once for any other. */
  async settled(): Promise<void> {
    if (this.#ended !== undefined) await this.#gone;
  }

  async ask(request: ReaderRequest): Promise<ReaderReply> {
    if (this.#ended !== undefined) throw this.#ended;
    return new Promise((resolve, reject) => {
      this.#pending = { resolve, reject };
      this.#send(request);
    });
  }

  cancel(): void {
    if (this.#ended === undefined) this.#send({ kind: "cancel" });
  }

  /** Kills the process. Its caller gets the first reason. */
  async end(error: AppError): Promise<void> {
    this.#ended ??= error;
    this.#pending?.reject(this.#ended);
    this.#pending = undefined;
    if (this.#isGone) return;
    this.#process.kill("SIGKILL");
    await this.#gone;
  }

  /** A message fails only while the process ends, and `exit` follows. */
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

/**
 * Sends requests to a worker thread, which handles them one at a time. Every request gets either a result or an error.
 * The thread is started by the first request, and restarted by the next one if it has died. An idle thread is stopped,
 * because it uses about 8 MiB.
 */
import { Worker } from "node:worker_threads";
import { type AppError, messageOf } from "@patina/base";
import { errorOf, stoppingError, type ThreadReply, workFailed } from "./reply.ts";

interface Waiting {
  readonly resolve: (result: unknown) => void;
  readonly reject: (error: Error) => void;
}

const UNUSED_MS_MAX = 30_000;

export class RpcWorker<Request> {
  readonly #spawn: () => Worker;
  readonly #what: string;
  readonly #pendingByTicket = new Map<number, Waiting>();
  #worker: Worker | undefined;
  #idleTimer: NodeJS.Timeout | undefined;
  #lastTicket = 0;
  #isClosed = false;

  /** `program` must call `serveRequests`. `what` describes its work in the error message if the thread dies. */
  constructor(program: URL, workerData: unknown, what: string) {
    this.#what = what;
    this.#spawn = () => new Worker(program, { workerData });
  }

  /**
   * Resolves with the thread's answer. Throws the thread's own error, `internal` when the thread died, and `not-ready`
   * once closed.
   */
  async ask(request: Request): Promise<unknown> {
    if (this.#isClosed) throw stoppingError();
    clearTimeout(this.#idleTimer);
    const ticket = ++this.#lastTicket;
    const worker = (this.#worker ??= this.#start());
    return new Promise((resolve, reject) => {
      this.#pendingByTicket.set(ticket, { resolve, reject });
      worker.postMessage({ ticket, request });
    });
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    clearTimeout(this.#idleTimer);
    this.#failAll(stoppingError());
    await this.#worker?.terminate();
  }

  #start(): Worker {
    const worker = this.#spawn();
    worker.on("message", (reply: ThreadReply) => this.#onReply(reply));
    worker.on("error", (thrown) => this.#onEnded(worker, messageOf(thrown)));
    worker.on("exit", (status) => this.#onEnded(worker, `it exited with ${status}`));
    return worker;
  }

  #onEnded(worker: Worker, why: string): void {
    if (this.#worker !== worker) return; // Its error was already handled, or it was stopped for being idle.
    this.#worker = undefined;
    this.#failAll(workFailed(this.#what, why));
  }

  #onReply(reply: ThreadReply): void {
    const waiting = this.#pendingByTicket.get(reply.ticket);
    this.#pendingByTicket.delete(reply.ticket);
    if (this.#pendingByTicket.size === 0 && !this.#isClosed)
      this.#idleTimer = setTimeout(() => this.#stopIdleWorker(), UNUSED_MS_MAX).unref();
    if (reply.ok) return waiting?.resolve(reply.result);
    waiting?.reject(errorOf(reply));
  }

  #stopIdleWorker(): void {
    const worker = this.#worker;
    this.#worker = undefined;
    void worker?.terminate();
  }

  #failAll(error: AppError): void {
    for (const { reject } of this.#pendingByTicket.values()) reject(error);
    this.#pendingByTicket.clear();
  }
}

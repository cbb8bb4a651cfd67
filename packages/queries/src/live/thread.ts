/**
 * The main thread's handle on the thread that evaluates live queries (`live-queries.worker.ts`). It sends requests,
 * matches the replies to them, and passes on the thread's events. The thread starts with the first request. If it
 * crashes or stops responding, all pending requests fail, and the next request starts a new thread.
 */
import { Worker } from "node:worker_threads";
import { AppError, messageOf } from "@patina/base";
import {
  failureOf,
  type FromThread,
  type LiveEvent,
  type LiveReply,
  type LiveRequest,
  type LiveThreadData,
} from "./protocol.ts";

export interface LiveThreadListener {
  readonly onEvent: (event: LiveEvent) => void;
  /** Called when the thread is gone, before its open requests fail. */
  readonly onLost: (error: AppError) => void;
}

/** How long a stopping thread may take to kill its child processes and sync its journal. */
const STOP_WITHIN_MS = 5000;

export class LiveThread {
  readonly #data: LiveThreadData;
  readonly #listener: LiveThreadListener;
  readonly #pending = new Map<number, (reply: LiveReply) => void>();
  #lastRequestNumber = 0;
  /** Set by `close`, to the error for pending requests. The thread's exit is then expected, and causes no warning. */
  #closeError: AppError | undefined;
  #worker: Worker | undefined;

  constructor(data: LiveThreadData, listener: LiveThreadListener) {
    this.#data = data;
    this.#listener = listener;
  }

  get isRunning(): boolean {
    return this.#worker !== undefined;
  }

  /**
   * Sends a request. `onReply` is called once, before any event that the thread sent later. A promise could resolve
   * after such an event, and a joining client would then miss a change.
   */
  ask(request: LiveRequest, onReply: (reply: LiveReply) => void): void {
    this.#worker ??= this.#spawn();
    this.#pending.set(++this.#lastRequestNumber, onReply);
    this.#worker.postMessage([this.#lastRequestNumber, request]);
  }

  /** Like `ask`, but terminates the thread if it does not reply in time. */
  askWithin(withinMs: number, request: LiveRequest, onReply: (reply: LiveReply) => void): void {
    // This is the number that `ask` is about to give the request.
    const number = this.#lastRequestNumber + 1;
    // Node runs timers before it reads messages, so after a stall the reply may be waiting unread when the timer fires.
    // `setImmediate` lets Node read that reply before the check.
    const check = (): void => {
      if (this.#pending.has(number)) this.fail(`it was silent for ${withinMs} ms`);
    };
    const timer = setTimeout(() => setImmediate(check), withinMs);
    this.ask(request, (reply) => {
      clearTimeout(timer);
      onReply(reply);
    });
  }

  fail(why: string): void {
    if (!this.isRunning) return;
    if (this.#closeError !== undefined) return void this.#terminate(this.#closeError);
    const text = `the live queries' thread failed: ${why}`;
    this.#listener.onEvent({ kind: "warning", text });
    void this.#terminate(new AppError("internal", text, { hint: "Subscribe again." }));
  }

  async close(error: AppError): Promise<void> {
    this.#closeError = error;
    if (this.isRunning) await new Promise((resolve) => this.askWithin(STOP_WITHIN_MS, { kind: "stop" }, resolve));
    await this.#terminate(error);
  }

  #spawn(): Worker {
    const worker = new Worker(new URL("./live-queries.worker.ts", import.meta.url), { workerData: this.#data });
    // A terminated worker can still emit events, which must not affect the worker that has replaced it.
    const isCurrent = (): boolean => worker === this.#worker;
    worker.on("message", (message: FromThread) => (isCurrent() ? this.#onMessage(message) : undefined));
    worker.on("error", (thrown) => (isCurrent() ? this.fail(messageOf(thrown)) : undefined));
    worker.on("exit", (status) => (isCurrent() ? this.fail(`it exited with ${status}`) : undefined));
    return worker;
  }

  #onMessage(message: FromThread): void {
    if (message.kind !== "reply") return this.#listener.onEvent(message);
    const onReply = this.#pending.get(message.to);
    this.#pending.delete(message.to);
    onReply?.(message.reply);
  }

  async #terminate(error: AppError): Promise<void> {
    const ending = this.#worker?.terminate();
    const pending = [...this.#pending.values()];
    this.#worker = undefined;
    this.#pending.clear();
    this.#listener.onLost(error);
    for (const onReply of pending) onReply({ kind: "failed", failure: failureOf(error) });
    await ending;
  }
}

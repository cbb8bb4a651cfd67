/**
 * Runs rare work of seconds or minutes in a thread that ends with it. One request runs at a time, since the agent also starts
 * such work by itself.
 */
import { AppError } from "@patina/base";
import pLimit from "p-limit";
import { RpcWorker } from "./rpc-worker.js";

/** Further requests are refused: they would wait too long. */
export const REQUESTS_WAITING_MAX = 8;

export class OneShotWorker<Request> {
  readonly #program: URL;
  readonly #what: string;
  readonly #turns = pLimit(1);
  #thread: RpcWorker<Request> | undefined;
  #isClosed = false;

  /** `program` calls `answer`; errors describe the work as `what`. */
  constructor(program: URL, what: string) {
    this.#program = program;
    this.#what = what;
  }

  /**
   * Resolves with the thread's answer. Throws `too-many` when the queue is full, `not-ready` when closed meanwhile, and the
   * thread's own error.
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
    await this.#thread?.close();
  }

  async #perform(request: Request): Promise<unknown> {
    const thread = new RpcWorker<Request>(this.#program, undefined, this.#what);
    this.#thread = thread;
    try {
      if (this.#isClosed) await thread.close(); // The closed thread gives waiting callers their error.
      return await thread.ask(request);
    } finally {
      await thread.close();
    }
  }
}

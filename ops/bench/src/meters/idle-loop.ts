/** An idle thread beside a measured one. Its event loop shows which delays are caused by the machine. */
import { once } from "node:events";
import { Worker } from "node:worker_threads";
import type { LoopDelays } from "./loop-watch.ts";

export class IdleLoop {
  readonly #worker: Worker;

  private constructor(worker: Worker) {
    this.#worker = worker;
  }

  static async start(): Promise<IdleLoop> {
    const worker = new Worker(new URL("./idle-loop.worker.ts", import.meta.url));
    await once(worker, "message");
    return new IdleLoop(worker);
  }

  /** Starts measuring. */
  begin(): void {
    this.#worker.postMessage("begin");
  }

  /** Returns the delays since `begin`. */
  async end(): Promise<LoopDelays> {
    this.#worker.postMessage("end");
    const [delays] = (await once(this.#worker, "message")) as [LoopDelays];
    return delays;
  }

  async stop(): Promise<void> {
    await this.#worker.terminate();
  }
}

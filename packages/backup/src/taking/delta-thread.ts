/**
 * The agent's handle on the worker thread that reads deltas, which are the rows that have changed since a checkpoint.
 * Reading them in a thread keeps the agent responsive. The thread handles one request at a time.
 */
import type { Delta } from "@patina/database";
import { RpcWorker } from "@patina/system";
import type { DeltaRequest } from "./protocol.ts";

export class DeltaThread {
  readonly #thread: RpcWorker<DeltaRequest>;

  constructor(path: string) {
    this.#thread = new RpcWorker(new URL("./delta.worker.ts", import.meta.url), { path }, "reading deltas");
  }

  /** Writes the changes since a checkpoint to the new file `deltaPath`. `since` is that checkpoint's version vector. */
  async writeChangesSince(since: Readonly<Record<string, string>>, deltaPath: string): Promise<Delta> {
    return (await this.#thread.ask({ kind: "take-delta", since, deltaPath })) as Delta;
  }

  /** Counts, for each table, the rows that have changed since the version vector `since`. */
  async countBeyond(since: Readonly<Record<string, string>>): Promise<Readonly<Record<string, number>>> {
    return (await this.#thread.ask({ kind: "count-beyond", since })) as Record<string, number>;
  }

  async close(): Promise<void> {
    await this.#thread.close();
  }
}

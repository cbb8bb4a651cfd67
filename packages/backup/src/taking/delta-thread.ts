/** The thread that reads which rows changed since an earlier state of the database. It handles one request at a time. */
import type { Delta } from "@patina/database";
import { RpcWorker } from "@patina/system";
import type { DeltaRequest } from "./protocol.js";

export class DeltaThread {
  readonly #thread: RpcWorker<DeltaRequest>;

  constructor(path: string) {
    this.#thread = new RpcWorker(new URL("./delta.worker.js", import.meta.url), { path }, "reading deltas");
  }

  /** Writes the changes beyond `since` (held versions by origin, as text) to the new file `deltaPath`. */
  async takeDelta(since: Readonly<Record<string, string>>, deltaPath: string): Promise<Delta> {
    return (await this.#thread.ask({ kind: "take-delta", since, deltaPath })) as Delta;
  }

  /** The number of rows beyond `since`, by table. */
  async countBeyond(since: Readonly<Record<string, string>>): Promise<Readonly<Record<string, number>>> {
    return (await this.#thread.ask({ kind: "count-beyond", since })) as Record<string, number>;
  }

  async close(): Promise<void> {
    await this.#thread.close();
  }
}

/** Runs database writes one at a time, so that each is computed from the result of the previous one. */
import type { RowWrite } from "@patina/base";
import type { HostAgent } from "../machines/host-agent.js";
import { writeRows } from "./write-rows.js";

export class WriteQueue {
  readonly #daemon: HostAgent;
  #last: Promise<void> = Promise.resolve();

  constructor(daemon: HostAgent) {
    this.#daemon = daemon;
  }

  /** Computes the rows when their turn comes, and writes them. */
  async write(computeRows: () => readonly RowWrite[]): Promise<void> {
    return this.run(async () => writeRows(this.#daemon, computeRows()));
  }

  async run(task: () => Promise<void>): Promise<void> {
    const done = this.#last.then(task);
    this.#last = done.catch(() => undefined); // The caller gets the error.
    await done;
  }
}

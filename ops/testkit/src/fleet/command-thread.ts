/**
 * Runs this checkout's `patina` commands in one thread of the test's process, which loads their code only once.
 *
 * Commands change global state: `patina join`, for example, sets environment variables, the exit status and the identity
 * of all API clients. A thread has its own copy of that state, and can neither change the umask nor receive signals.
 */
import { once } from "node:events";
import { Worker } from "node:worker_threads";
import type { CommandResult, Environment } from "../processes/commands.ts";

export interface CommandRequest {
  readonly args: readonly string[];
  /** The command's entire environment. */
  readonly env: Environment;
}

const PROGRAM = new URL("./command-thread.worker.ts", import.meta.url);

export class CommandThread {
  readonly #exited = new AbortController();
  #worker: Worker | undefined;
  #lastCommand: Promise<unknown> = Promise.resolve();

  /** Like `runPatina`, but commands run one at a time, and have no standard input. */
  async run(args: readonly string[], env: Environment): Promise<CommandResult> {
    const request = { args, env: { ...process.env, NO_COLOR: "1", ...env } };
    const running = this.#lastCommand.then(async () => this.#send(request));
    this.#lastCommand = running.catch(() => undefined); // Its own caller gets the error.
    return running;
  }

  /** Unfinished and later commands throw. */
  async close(): Promise<void> {
    this.#exited.abort(new Error("the fleet has stopped"));
    await this.#worker?.terminate();
  }

  async #send(request: CommandRequest): Promise<CommandResult> {
    const { signal } = this.#exited;
    signal.throwIfAborted();
    this.#worker ??= new Worker(PROGRAM, { execArgv: [] }).once("exit", (status) => {
      this.#exited.abort(new Error(`the command thread exited with status ${status}`));
    });
    this.#worker.postMessage(request);
    const [result] = (await once(this.#worker, "message", { signal })) as [CommandResult];
    return result;
  }
}

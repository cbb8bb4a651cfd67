/** A pool of vitest that runs each test file in a sandbox of its own, where the test kit can build a real network. */
import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import type { PoolOptions, PoolRunnerInitializer, PoolWorker, WorkerRequest } from "vitest/node";

const NAME = "sandbox";

export const sandboxPool: PoolRunnerInitializer = {
  name: NAME,
  createPoolWorker: (options) => new SandboxWorker(options),
};

/** Runs the program of vitest's pool `forks`, which cannot put a command before Node. */
class SandboxWorker implements PoolWorker {
  readonly name = NAME;
  readonly #options: PoolOptions;
  #child: ChildProcess | undefined;

  constructor(options: PoolOptions) {
    this.#options = options;
  }

  async start(): Promise<void> {
    const { sandboxed, whyNoSandbox } = await import("@patina/testkit"); // Most runs have no such file.
    const { distPath, env, execArgv } = this.#options;
    const worker = [process.execPath, ...execArgv, join(distPath, "workers/forks.js")] as const;
    // Without a sandbox the file is still loaded, so that its tests are skipped by name.
    const [program, ...args] = whyNoSandbox() === undefined ? sandboxed(...worker) : worker;
    this.#child = spawn(program, args, {
      env,
      stdio: ["ignore", "inherit", "inherit", "ipc"],
      serialization: "advanced",
    });
  }

  /** Everything in the sandbox ends with its first process. */
  async stop(): Promise<void> {
    if (this.#child?.kill("SIGKILL") === true) await once(this.#child, "exit");
  }

  on(event: string, listener: (value: unknown) => void): void {
    this.#child?.on(event, listener);
  }

  off(event: string, listener: (value: unknown) => void): void {
    this.#child?.off(event, listener);
  }

  send(message: WorkerRequest): void {
    this.#child?.send(message);
  }

  deserialize(data: unknown): unknown {
    return data;
  }
}

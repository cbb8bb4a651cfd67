/**
 * Starts, reuses and stops the child processes in which `RunPool` executes live queries (SQL subscriptions). Starting a
 * process takes a tenth of a second, so a process is kept for `processIdleMs` after its run. The last idle process is
 * kept for as long as `needsStandby` returns true.
 */
import type { LiveQueriesConfig } from "../config.ts";
import { RunProcess } from "./run-process.ts";

export class RunProcesses {
  readonly #databasePath: string;
  readonly #config: LiveQueriesConfig;
  readonly #needsStandby: () => boolean;
  readonly #all = new Set<RunProcess>();
  /** The idle processes, each with the timer that stops it. The most recently used process comes last. */
  readonly #idle = new Map<RunProcess, NodeJS.Timeout>();

  constructor(databasePath: string, config: LiveQueriesConfig, needsStandby: () => boolean) {
    this.#databasePath = databasePath;
    this.#config = config;
    this.#needsStandby = needsStandby;
  }

  /** Returns the most recently used idle process, so that the others can time out, or starts a new one. */
  acquire(): RunProcess {
    const idle = [...this.#idle.keys()].findLast(({ isAlive }) => isAlive);
    if (idle !== undefined) {
      this.#removeFromIdle(idle);
      return idle;
    }
    const process = new RunProcess(this.#databasePath, this.#config);
    this.#all.add(process);
    void process.gone.then(() => {
      this.#removeFromIdle(process);
      this.#all.delete(process);
    });
    return process;
  }

  release(process: RunProcess): void {
    const killIfSpare = (): void => {
      if (this.#idle.size === 1 && this.#needsStandby()) return;
      this.#removeFromIdle(process);
      process.kill();
    };
    this.#idle.set(process, setInterval(killIfSpare, this.#config.processIdleMs));
  }

  /** Resolves when all processes have exited. */
  killAll(): Promise<unknown> {
    for (const process of this.#all) process.kill();
    return Promise.all([...this.#all].map(async ({ gone }) => gone));
  }

  #removeFromIdle(process: RunProcess): void {
    clearInterval(this.#idle.get(process));
    this.#idle.delete(process);
  }
}

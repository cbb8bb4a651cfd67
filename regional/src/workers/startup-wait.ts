/**
 * Delays a worker's readiness at startup, until `OwnName` has settled the worker's name. The wait happens only once:
 * after it has ended, no name conflict makes the agent unready again.
 */
import type { HostAgent } from "../machines/host-agent.js";

type Inputs = Pick<HostAgent, "database" | "hasSynced">;

export class StartupWait {
  readonly #daemon: Inputs;
  readonly #reasonToWait: () => string | undefined;
  #isOver = false;

  constructor(daemon: Inputs, reasonToWait: () => string | undefined) {
    this.#daemon = daemon;
    this.#reasonToWait = reasonToWait;
  }

  /** Returns the reasons to keep waiting. The wait ends as soon as an agent that has caught up finds none. */
  poll(): string[] {
    const { database, hasSynced } = this.#daemon;
    if (this.#isOver || !hasSynced) return [];
    const reason = this.#reasonToWait();
    // An agent that cannot write could never record its name, so it does not wait.
    if (reason !== undefined && !database.refusesWrites) return [reason];
    this.end();
    return [];
  }

  end(): void {
    this.#isOver = true;
  }
}

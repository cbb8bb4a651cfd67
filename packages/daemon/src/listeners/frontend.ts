/**
 * What clients connect to: the listening ports and the DNS thread. They belong to the process, and stay open while its
 * agent closes one database and opens another.
 */
export class Frontend {
  /** While this is set, a client's write waits for the next agent, and reaches the present one only after a limit. */
  holdsWrites = false;

  /** Makes new requests wait, and resolves when the running ones have ended or had their time. The agent stops next. */
  async hold(): Promise<void> {}

  /** Passes all clients to the agent that has started since `hold`. An agent whose start failed never gets one. */
  resume(): void {}

  async close(): Promise<void> {}
}

/** The parts of a running agent that checkpoints use. */
import type { AgentEvent } from "@patina/replication";
import type { Write, WriteOutcome } from "@patina/base";
import type { Member } from "@patina/membership";

export interface RunningAgent {
  readonly agent: { readonly hasSynced: boolean };
  members(): readonly Member[];
  write(write: Write): Promise<WriteOutcome>;
  onEvent(listener: (event: AgentEvent) => void): void;
}

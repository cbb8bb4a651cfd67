/**
 * The part of a running agent that the backup code depends on. The backup needs the member list to share out its work,
 * writes to announce new checkpoints, and events to notice when replicas differ.
 */
import type { AgentEvent } from "@patina/replication";
import type { ReplicaState, Write, WriteOutcome } from "@patina/base";
import type { Member } from "@patina/membership";

export interface RunningAgent {
  readonly replica: ReplicaState;
  members(): readonly Member[];
  write(write: Write): Promise<WriteOutcome>;
  onEvent(listener: (event: AgentEvent) => void): void;
}

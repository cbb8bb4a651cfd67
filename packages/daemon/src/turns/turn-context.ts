/** The parts of an agent that the stages of a restore work with. */
import type { CheckpointService, PendingSwitch } from "@patina/backup";
import type { AppError } from "@patina/base";
import type { DataDir } from "@patina/data-dir";
import type { ReplicatedDatabase } from "@patina/database";
import type { Member } from "@patina/membership";
import type { Agent } from "@patina/replication";
import type { Credentials } from "@patina/security";
import type { Logger } from "@patina/telemetry";

/** How often a stage decides anew. Deciding reads only memory. */
export const DECIDE_EVERY_MS = 50;

export interface Replication {
  readonly agent: Agent;
  readonly database: ReplicatedDatabase;
  readonly dataDir: DataDir;
}

export interface Surroundings {
  readonly log: Logger;
  readonly role: "regional" | "global";
  readonly security: { readonly credentials: Credentials } | undefined;
  readonly backups: Pick<CheckpointService, "generations"> | undefined;
}

export interface TurnContext extends Replication, Surroundings {
  /** The other members that gossip or the data directory knows of, by node id. */
  readonly knownPeers: () => ReadonlyMap<string, Member>;
  /** A stage calls this after each decision, so that the rest of the agent sees the result at once. */
  readonly onDecided: () => void;
  /** Ends the departure if the store no longer has its restore. Throws the store's errors. */
  readonly abandonIfLost: (pending: PendingSwitch) => Promise<void>;
}

/** The peers that a stage counts as alive whatever gossip says, and those that it counts as dead unless gossip knows. */
export interface Presumed {
  readonly alive: readonly Member[];
  readonly dead: readonly Member[];
}

export function membersAmong(nodes: readonly string[], known: ReadonlyMap<string, Member>): Member[] {
  return nodes.flatMap((node) => known.get(node) ?? []);
}

/** Words an error for a finding, without a final full stop. */
export function causeWithRemedy({ message, hint }: AppError): string {
  return hint === undefined ? message : `${message}. ${hint.replace(/\.$/, "")}`;
}

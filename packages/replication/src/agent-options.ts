/** What an `Agent`, the replication logic of one cluster member, needs in order to start. */
import type { ClusterId, Rng } from "@patina/base";
import type { AgentConfig } from "./config.ts";
import type { DatabasePort } from "./ports.ts";
import type { RememberedMember } from "./remembered.ts";
import type { Self } from "./streams/peer-streams.ts";

export interface AgentOptions {
  readonly cluster: ClusterId;
  readonly self: Self;
  /**
   * Addresses to join through. If there are any, the local data may be outdated until the agent has compared it with a
   * peer.
   */
  readonly seeds: readonly string[];
  /** The database started empty, and has not caught up with another member yet. */
  readonly isNewcomer?: boolean;
  /** The members known when this node last ran. */
  readonly remembered?: readonly RememberedMember[];
  readonly database: DatabasePort;
  readonly config: AgentConfig;
  readonly rng: Rng;
}

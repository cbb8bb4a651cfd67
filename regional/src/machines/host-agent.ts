/** What the life cycle of hosts needs of the world. A daemon and its routers give it, and so does the simulator. */
import type { Daemon } from "@patina/daemon";
import type { Roll } from "@patina/endpoints";

export interface HostAgent extends Pick<
  Daemon,
  | "deadAtLastStop"
  | "freshness"
  | "guardReadiness"
  | "guardWrites"
  | "hasCaughtUpWith"
  | "hasSynced"
  | "lapses"
  | "lookAtFinding"
  | "members"
  | "nodeId"
  | "now"
  | "onEvent"
  | "store"
  | "watchFinding"
  | "write"
> {
  /** Undefined for an agent without a certificate. */
  readonly credentials: object | undefined;
  readonly events: Pick<Daemon["events"], "done">;
  readonly log: Pick<Daemon["log"], "debug" | "info" | "warn">;
}

/** The routers see both sides of a cut. Their word is never recorded: each call asks them again, and gives their latest answer. */
export interface Witness {
  /** Whether no other side of this region publishes. */
  isUndivided(): boolean;
  /** The agents of this region that they hear. Undefined without an answer. */
  roll(): Roll | undefined;
}

/** The nodes that this agent has found silent for sure, over its restarts. */
export interface SilentNodes {
  read(): readonly string[];
  keep(nodes: readonly string[]): void;
}

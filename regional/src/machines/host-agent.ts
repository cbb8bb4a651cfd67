/**
 * The interfaces through which the code that tracks hosts (`WorkerTracking` and its components) reaches the outside
 * world. In production they are implemented by the daemon, `PeerFinder` and a file on disk. The simulator supplies its
 * own implementations, so that it can run the same code in virtual time.
 */
import type { Daemon } from "@patina/daemon";
import type { Roll } from "@patina/endpoints";

/** The parts of the daemon that are needed to track hosts. */
export interface HostAgent extends Pick<
  Daemon,
  | "addressesAtLastStop"
  | "deadAtLastStop"
  | "freshness"
  | "guardReadiness"
  | "guardWrites"
  | "hasCaughtUpWith"
  | "recheckMembers"
  | "replica"
  | "isContested"
  | "lapses"
  | "checkFindingNow"
  | "members"
  | "nodeId"
  | "now"
  | "onEvent"
  | "database"
  | "watchFinding"
  | "watchReach"
  | "write"
> {
  /** Undefined for an agent without a certificate. */
  readonly credentials: object | undefined;
  readonly events: Pick<Daemon["events"], "recordDone">;
  readonly log: Pick<Daemon["log"], "debug" | "info" | "warn">;
}

/**
 * What the routers report about this region. They can see both sides of a network partition, which an agent cannot.
 * Their reports are never written to the database: each call returns the latest response, and schedules a new request.
 */
export interface RouterReports {
  /** Whether the routers confirm that no other side of a partition is publishing for this region. */
  isUndivided(): boolean | undefined;
  /**
   * The roll call: the agents of this region that have contacted a router recently. Undefined if no router has
   * responded.
   */
  recentlySeenAgents(): Roll | undefined;
}

/** Saves the nodes that this agent knows to be definitely down, so that it remembers them after a restart. */
export interface SavedDownNodes {
  read(): readonly string[];
  save(nodes: readonly string[]): void;
}

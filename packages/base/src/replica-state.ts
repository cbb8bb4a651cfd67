/**
 * Says how far an agent can trust its replica. Replication, the database and the tracking of hosts each measure some
 * signals. `CONDITIONS` names what the signals mean, and `FORBIDDEN_WHILE` says what a replica may not do in each
 * condition. Callers name their action instead of combining signals, so that a new condition reaches all of them.
 */
import type { NodeId } from "./ids.ts";
import { coordinatorOf, type MemberState } from "./liveness.ts";

/** Each signal is a function, so that a lookup pays only for the few that its question depends on. */
export interface ReplicaSignals {
  /** It has caught up since it started, or has found that it is alone. False while it is joining or superseded. */
  readonly hasSynced: () => boolean;
  /** It is new to its cluster, and is waiting for a member's data. */
  readonly isJoining: () => boolean;
  /** The members accept a later process with this node's id instead. */
  readonly isSuperseded: () => boolean;
  /** The monotonic time up to which a stale replica has all changes. Undefined if it is not stale. */
  readonly staleSinceMs: () => number | undefined;
  /** Changes have stopped arriving, probably through a fault on this side. */
  readonly isStuck: () => boolean;
  readonly hasLateMembers: () => boolean;
  /** A member is late here, or reports that its own replica is stale. */
  readonly isUneven: () => boolean;
  /** It reaches less than half of its region. Only workers measure this. */
  readonly isInMinority: () => boolean;
  readonly refusesWrites: () => boolean;
  /** The database holds every version that its rows depend on. */
  readonly isComplete: () => boolean;
  readonly hasStream: () => boolean;
  /** No responding member has a lower node id. */
  readonly hasLowestId: () => boolean;
  /** An operator has restored the cluster, and this agent serves the old data until it has switched. */
  readonly isSwitching: () => boolean;
  /** It has yet to switch, but the restored cluster has gone on without it. It is stale meanwhile. */
  readonly isLeftBehind: () => boolean;
  /** It has just switched, and its peers or their registrars have yet to reconnect. */
  readonly isSettling: () => boolean;
}

/** Several conditions can hold at once. In a healthy cluster, none does. */
const CONDITIONS = {
  behind: (it) => !it.hasSynced(),
  /** Unlike a replica that is behind and unwritable, this one is worth waiting for. */
  "catching-up": (it) => !it.hasSynced() && !it.refusesWrites(),
  /** It is catching up, and nothing is known that would keep it from finishing. */
  "soon-current": (it) => !it.hasSynced() && !it.refusesWrites() && !it.isSuperseded() && !it.isStuck(),
  joining: (it) => it.isJoining(),
  superseded: (it) => it.isSuperseded(),
  stale: (it) => it.staleSinceMs() !== undefined,
  stuck: (it) => it.isStuck(),
  /** The same fault may affect every agent, so the one with the lowest id is exempt, and clients can still use it. */
  disconnected: (it) => it.isStuck() && !it.hasStream() && !it.hasLowestId(),
  minority: (it) => it.isInMinority(),
  unwritable: (it) => it.refusesWrites(),
  incomplete: (it) => !it.isComplete(),
  "late-members": (it) => it.hasLateMembers(),
  uneven: (it) => it.isUneven(),
  switching: (it) => it.isSwitching(),
  "left-behind": (it) => it.isLeftBehind(),
  settling: (it) => it.isSettling(),
} as const satisfies Record<string, (signals: ReplicaSignals) => boolean>;

type Condition = keyof typeof CONDITIONS;

/** A lone survivor is `stale` and in a `minority`, so these two must forbid nothing that keeps a region in service. */
export const FORBIDDEN_WHILE = {
  "be-ready": ["behind", "joining", "disconnected", "left-behind"],
  /** Serve queries, streams and links as an agent that has caught up. Known endpoints are served in every state. */
  serve: ["behind"],
  /** Run a query without waiting for the peers' changes. */
  "query-at-once": ["soon-current"],
  /** List all apps. If the replica cannot catch up, its old list is better than none. */
  "list-apps": ["catching-up"],
  /** Tell a subscriber to all apps that it has them all, from which it concludes that any other app is absent. */
  "finish-list": ["settling"],
  /** Tell a view that the replica lacks an app. The view also learns of any staleness, and draws the conclusion. */
  "report-empty": ["behind", "settling"],
  /** Tell a client that the region lacks an app, in a response that has no age. */
  "call-absent": ["behind", "stale", "settling"],
  /** Reuse responses, blame a peer for its late writes, and trust that the fleet has no routers. */
  "count-as-current": ["behind", "stale"],
  /** Publish the region's apps, if only as a last resort. An agent without the region's data would withdraw them. */
  publish: ["behind"],
  /** As the publisher, remove an app from the index. A peer or a registrar may be about to bring the app's rows. */
  "withdraw-apps": ["settling"],
  /** Keep its place in the publishers' order. One that cannot receive or save changes would freeze the index. */
  "stand-for-election": ["behind", "stuck", "unwritable", "left-behind"],
  /** As the publisher, overrule any index row that is newer than the replica. */
  "overrule-index": ["stale", "incomplete", "settling"],
  /** Do the work that a cluster needs only once, and speak for the whole region. */
  coordinate: ["behind", "minority", "switching", "settling"],
  /** Be the first choice of a command that any worker could answer, such as a drain. */
  "attract-commands": ["behind", "minority", "stale", "unwritable", "switching"],
  /** Write what follows from the replica's rows, such as a name, an adoption, an expiry or a note of lost writes. */
  "update-records": ["behind"],
  /** Sign certificates, which requires knowing the revocations and members. */
  sign: ["behind", "switching", "settling"],
  "back-up": ["behind", "unwritable", "incomplete", "switching", "settling"],
  /** As a router, assume that a missing heartbeat was never sent. Any single late router may have received it. */
  "trust-heartbeats": ["unwritable", "late-members", "switching"],
  /** Prefer its own recent rows to borrowed ones. An unwritable agent's peers have them, and may have newer ones. */
  "prefer-own-writes": ["unwritable"],
  /** Accept writes other than revocations and the agent's own records of leases. A pending restore would revert them. */
  "accept-writes": ["switching"],
  /** Let leases expire. A registrar stops renewing while its writes are refused. */
  "expire-leases": ["switching"],
  /** Move traffic because a peer is suspected, or by a probe of its API port. Peers reopen during a restore. */
  "act-on-probes": ["switching", "settling"],
} as const satisfies Record<string, readonly Condition[]>;

type Action = keyof typeof FORBIDDEN_WHILE;

export type ObstacleTo<A extends Action> = (typeof FORBIDDEN_WHILE)[A][number];

export interface ReplicaState {
  may(action: Action): boolean;
  /** Use this to report a condition, and `may` to make a decision. */
  is(condition: Condition): boolean;
  /** The conditions that forbid the action now. */
  obstaclesTo<A extends Action>(action: A): ObstacleTo<A>[];
  readonly staleSinceMs: number | undefined;
}

/** The state remembers nothing and reads the signals for each question, so a caller can keep it. */
export function replicaStateOf(signals: ReplicaSignals): ReplicaState {
  const is = (condition: Condition): boolean => CONDITIONS[condition](signals);
  return {
    is,
    may: (action) => !FORBIDDEN_WHILE[action].some(is),
    obstaclesTo: (action) => FORBIDDEN_WHILE[action].filter(is),
    get staleSinceMs() {
      return signals.staleSinceMs();
    },
  };
}

/** The signals that only a worker measures, because only it tracks the hosts of its region. */
export type ReachSignals = Required<Pick<SignalSources, "isInMinority" | "unverifiedSinceMs">>;

/** The components of an agent that measure the signals. */
interface SignalSources extends Pick<ReplicaSignals, "isInMinority"> {
  readonly nodeId: NodeId;
  readonly agent: {
    readonly hasSynced: boolean;
    readonly isJoining: boolean;
    readonly supersededBy: object | undefined;
    readonly freshness: {
      readonly staleSinceMs: number | undefined;
      readonly isStuck: boolean;
      readonly isUneven: boolean;
      readonly late: { readonly size: number };
    };
    members(): readonly { readonly nodeId: NodeId; readonly state: MemberState }[];
    reachable(): readonly NodeId[];
  };
  /** Set after an isolation, while the agent still takes some peers for dead without having checked them again. */
  readonly unverifiedSinceMs?: () => number | undefined;
  readonly database: { readonly refusesWrites: boolean; readonly isComplete: boolean };
  readonly restore?: {
    readonly outlook: { readonly isSwitching: boolean; readonly isLeftBehind: boolean; readonly isSettling: boolean };
    readonly beganCurrent: boolean;
    readonly staleSinceMs: number | undefined;
    /** Replaces the agent's own measurement, which takes the peers that have switched for lost. */
    readonly freshness: SignalSources["agent"]["freshness"];
  };
}

export function signalsOf(sources: SignalSources): ReplicaSignals {
  const { nodeId, agent, database, isInMinority, unverifiedSinceMs, restore } = sources;
  const measured = restore ?? agent;
  // The first agent to switch has no peer to catch up with, and its clients must not wait for one.
  const hasRestoredData = (): boolean => restore?.beganCurrent === true && !agent.isJoining && !agent.supersededBy;
  return {
    hasSynced: () => agent.hasSynced || hasRestoredData(),
    isJoining: () => agent.isJoining,
    isSuperseded: () => agent.supersededBy !== undefined,
    staleSinceMs: () => restore?.staleSinceMs ?? measured.freshness.staleSinceMs ?? unverifiedSinceMs?.(),
    isStuck: () => measured.freshness.isStuck,
    hasLateMembers: () => measured.freshness.late.size > 0,
    isUneven: () => measured.freshness.isUneven,
    isInMinority,
    refusesWrites: () => database.refusesWrites,
    isComplete: () => database.isComplete,
    hasStream: () => agent.reachable().length > 0,
    hasLowestId: () => coordinatorOf(nodeId, agent.members()) === nodeId,
    isSwitching: () => restore?.outlook.isSwitching === true,
    isSettling: () => restore?.outlook.isSettling === true,
    isLeftBehind: () => restore?.outlook.isLeftBehind === true,
  };
}

/** The signals of a healthy agent without peers. A simulation replaces those that it models. */
export const CURRENT_REPLICA: ReplicaSignals = {
  hasSynced: () => true,
  isJoining: () => false,
  isSuperseded: () => false,
  staleSinceMs: () => undefined,
  isStuck: () => false,
  hasLateMembers: () => false,
  isUneven: () => false,
  isInMinority: () => false,
  refusesWrites: () => false,
  isComplete: () => true,
  hasStream: () => false,
  hasLowestId: () => true,
  isSwitching: () => false,
  isLeftBehind: () => false,
  isSettling: () => false,
};

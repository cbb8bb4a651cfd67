/**
 * Shows one agent how far its process has got in a restore. Two generations cannot gossip, so each would take the other
 * for dead. Meanwhile, this class therefore corrects the members and the freshness that the rest of the agent sees.
 */
import { AppError, type ReplicaState } from "@patina/base";
import type { Member } from "@patina/membership";
import {
  type Agent,
  type AgentEvent,
  FRESH,
  type Freshness,
  NO_RESTORE,
  type Outlook,
  type RememberedMember,
  SWITCH_LIMITS,
} from "@patina/replication";
import { monotonicMs, systemNow } from "@patina/system";
import type { Reopening } from "./process-link.ts";

/** The age that a replica reports when it is left behind. Lookups then prefer other sources. */
const INITIAL_AGE_MS = 10_000;

/** What the polls of the peers have shown. */
export interface PolledPeers {
  /** They count as alive whatever gossip says. */
  readonly presumed: readonly Member[];
  readonly otherGeneration: readonly Member[];
}

const NO_PEERS: PolledPeers = { presumed: [], otherGeneration: [] };

export class RestoreView {
  /** Whether the replica was current when it was opened, and so need not catch up with a peer first. */
  readonly beganCurrent: boolean;
  /** Whether the previous agent has just switched on time, in a restore that keeps leased rows. */
  readonly hasKeptLeasedRows: boolean;
  readonly #agent: Agent;
  readonly #emit: (event: AgentEvent) => void;
  readonly #reopenedMs: number;
  #outlook = NO_RESTORE;
  /** The last measurement before the news of a restore. Undefined while the agent works as usual. */
  #frozen: Freshness | undefined;
  #staleSinceMs: number | undefined;
  #presumed = new Map<string, Member>();
  #otherGeneration: readonly Member[] = [];

  constructor(agent: Agent, emit: (event: AgentEvent) => void, reopening: Reopening | undefined) {
    this.#agent = agent;
    this.#emit = emit;
    this.#reopenedMs = reopening?.predecessor === undefined ? -Infinity : monotonicMs();
    this.beganCurrent = reopening?.predecessor?.isCurrent === true;
    this.hasKeptLeasedRows = this.beganCurrent && reopening?.restored?.operatorRestore?.keepLeased === true;
    if (reopening !== undefined) this.apply(reopening.outlook, NO_PEERS);
  }

  get outlook(): Outlook {
    return this.#outlook;
  }

  get hasJustSwitched(): boolean {
    return monotonicMs() - this.#reopenedMs < SWITCH_LIMITS.settleMs;
  }

  /** While the agent is left behind, the monotonic time from which its replica counts as stale. */
  get staleSinceMs(): number | undefined {
    return this.#staleSinceMs;
  }

  /** The old generation accepts no more rows, so a replica that was current stays current as its peers leave. */
  get freshness(): Freshness {
    return this.#frozen ?? this.#agent.freshness;
  }

  members(): readonly Member[] {
    const members = this.#agent.members();
    if (this.#presumed.size === 0) return members;
    const byNode = new Map([...this.#presumed, ...members.map((it) => [it.nodeId, it] as const)]);
    return [...byNode.values()]
      .map((it): Member => (this.#presumed.has(it.nodeId) ? { ...it, state: "alive" } : it))
      .sort((a, b) => (a.nodeId < b.nodeId ? -1 : 1));
  }

  /** The members as the next agent should find them. */
  membersToSave(): RememberedMember[] {
    return this.#agent
      .membersToSave(systemNow())
      .map((it) => (this.#presumed.has(it.nodeId) ? { ...it, state: "alive", goneForMs: undefined } : it));
  }

  /** The peers whose last poll showed another generation than this agent's. */
  otherGeneration(): readonly Member[] {
    return this.#otherGeneration;
  }

  /** The text of the finding `blocked-restore`. */
  get blockedFault(): string | undefined {
    const { blocked, isSwitching } = this.#outlook;
    if (blocked === undefined) return undefined;
    const meanwhile = isSwitching
      ? "it keeps answering lookups, but refuses writes"
      : "it serves the old data, and accepts writes that the restore will revert and save";
    return `this agent cannot restore generation ${blocked.generation}: ${blocked.cause}. Until a retry succeeds, ${meanwhile}`;
  }

  /** The text of the finding `left-behind`. */
  get leftBehindFault(): string | undefined {
    const { whyUnread } = this.#outlook;
    if (whyUnread === undefined) return undefined;
    return `its peers have switched to restored data, but this agent cannot read that restore: ${whyUnread}. Until it can, it keeps answering lookups, but refuses writes`;
  }

  /** Announces what has changed. */
  apply(outlook: Outlook, { presumed, otherGeneration }: PolledPeers): void {
    const was = this.#outlook;
    const before = this.#reportedFreshness;
    const { isSwitching, isLeftBehind, isSettling } = outlook;
    this.#outlook = outlook;
    this.#otherGeneration = otherGeneration;
    if (!isLeftBehind) this.#staleSinceMs = undefined;
    else this.#staleSinceMs ??= Math.min(monotonicMs() - INITIAL_AGE_MS, before.staleSinceMs ?? Infinity);
    // A left-behind agent's peers only seem late, and its findings must not blame the network for that.
    if (isLeftBehind) this.#frozen = FRESH;
    else this.#frozen = isSwitching ? (this.#frozen ?? this.#agent.freshness) : undefined;
    if (presumed.length + this.#presumed.size > 0) this.#presume(presumed);
    if (was.isSwitching !== isSwitching || was.isLeftBehind !== isLeftBehind || was.isSettling !== isSettling)
      this.#emit({ kind: "freshness", freshness: this.#reportedFreshness, before });
  }

  get #reportedFreshness(): Freshness {
    return { ...this.freshness, staleSinceMs: this.#staleSinceMs ?? this.freshness.staleSinceMs };
  }

  #presume(alive: readonly Member[]): void {
    const gossip = new Map(this.#agent.members().map((it) => [it.nodeId, it]));
    const before = this.#presumed;
    this.#presumed = new Map(alive.map((it) => [it.nodeId, it]));
    for (const [node, presumed] of new Map([...before, ...this.#presumed])) {
      const member = gossip.get(node);
      const [previous, state] = [before, this.#presumed].map((it) => (it.has(node) ? "alive" : member?.state));
      if (state === previous || previous === undefined) continue;
      this.#emit({ kind: "member", member: { ...(member ?? presumed), state: state ?? "dead" }, previous });
    }
  }
}

/** Throws `not-ready` if a restore forbids a client's write. A write that was already running may finish. */
export function assertNotSwitching(replica: ReplicaState, isFinishingWrites: boolean): void {
  if (!replica.may("accept-writes") && !isFinishingWrites) throw switchingError(replica.is("left-behind"));
}

function switchingError(isLeftBehind: boolean): AppError {
  if (isLeftBehind) {
    return new AppError("not-ready", "the cluster was restored, but this agent has not switched to the restored data", {
      hint: "Write at another agent. `patina status` shows why this one has not switched.",
    });
  }
  return new AppError("not-ready", "the cluster is being restored, and this agent has yet to switch", {
    hint: "Try again in a few seconds. Writes resume within two minutes.",
  });
}

/**
 * Decides when to record in the replicated member table that another member has gone away. Suppose that a host crashes
 * in a cluster of five:
 *
 * 1. It is _absent_ as soon as it is suspected. Within seconds, its _departure_ is recorded, and it no longer counts
 *    towards majorities.
 * 2. It is _down_ once it no longer counts as live. After a day of that, it is _evicted_, and the cluster stops keeping
 *    records of deleted rows for it.
 *
 * There is no leader, so every member runs this code. A member may itself be the one that is cut off, so it records a
 * death or an eviction only if it has heard from a majority.
 */
import { hlcToMs, type NodeId, type Now, type RowWrite, safeWallMsOf } from "@patina/base";
import type { MemberState } from "@patina/membership";
import type { AgentConfig } from "../config.js";
import type { DatabasePort } from "../ports.js";
import { Absences } from "./absences.js";
import { departureToRecord } from "./departure-rule.js";
import { hasHeardMajoritySince, isOurTurn, type RollCall, takeRollCall } from "./roll-call.js";

/** What this member sees of the others. */
export interface MembersSeen {
  /** The live members, each with the monotonic time at which it was last heard from. All other members are down. */
  readonly heardOf: ReadonlyMap<NodeId, number>;
  /** Whether a node that this member sees as down is out of the other members' reach too. */
  readonly isConfirmedDown: (node: NodeId) => boolean;
  /** Whether a live member is suspected, either by the failure detector or because its connections have closed. */
  readonly isSuspectOrDisconnected: (node: NodeId) => boolean;
  readonly stateOf: (node: NodeId) => MemberState | undefined;
  /** Members that have run since their departure was recorded. They count in majorities again. */
  readonly returned?: readonly NodeId[];
  /** Whether this member's replica may be missing changes, for example because of a network partition. */
  readonly isStale?: boolean;
}

/** The facts that one call of `collectDueWrites` uses for every absent node. */
interface Round {
  readonly seen: MembersSeen;
  readonly now: Now;
  /** The member table compared with the live members: who is absent, and who counts towards a majority. */
  readonly rollCall: RollCall;
  /** False just after startup, when this member may not yet have heard from every live node. */
  readonly hasMetAllMembers: boolean;
}

export class Eviction {
  readonly #database: DatabasePort;
  readonly #config: AgentConfig;
  /** Times how long each member has been absent, and how long it has been down. */
  readonly #absences: Absences;
  /** When `collectDueWrites` was first called, on the monotonic clock. */
  #begunMs: number | undefined;

  constructor(database: DatabasePort, config: AgentConfig, downAtLastStopMs: ReadonlyMap<NodeId, number> = new Map()) {
    this.#database = database;
    this.#config = config;
    this.#absences = new Absences(downAtLastStopMs);
  }

  /** Returns the departures and evictions that this member should write now. It is called about once a second. */
  collectDueWrites(seen: MembersSeen, now: Now): RowWrite[] {
    const rollCall = takeRollCall(this.#database, this.#config, seen);
    this.#absences.updateDown(rollCall.down, seen.heardOf.keys(), now);
    this.#absences.updateAbsent(rollCall.downOrSuspected, now);
    this.#begunMs ??= now.monotonicMs;
    const uptimeMs = now.monotonicMs - this.#begunMs;
    const round = { seen, now, rollCall, hasMetAllMembers: uptimeMs >= this.#timeToMeetAllMembersMs };
    return [...this.#absences.absentSince].flatMap(([node, sinceMs]) => this.#dueRecord(node, sinceMs, round) ?? []);
  }

  get #timeToMeetAllMembersMs(): number {
    return Math.min(this.#config.evictAfterMs, this.#config.evictSettleMs);
  }

  /** Returns the eviction or departure that this member should write for one absent node, if any. */
  #dueRecord(node: NodeId, absentSinceMs: number, round: Round): RowWrite | undefined {
    const { seen, now, rollCall } = round;
    // Normally the responding member with the lowest id writes the record. But if that member has only just joined, it
    // may not know the absent node. In a small cluster, the others therefore get a turn too, a few seconds apart.
    if (!isOurTurn(rollCall, now.monotonicMs - absentSinceMs, this.#config)) return undefined;
    const mayBeDownOnlyFromHere = !seen.heardOf.has(node) && !seen.isConfirmedDown(node);
    if (mayBeDownOnlyFromHere) return undefined;

    const { members } = this.#database;
    // Count only the members heard from since the node went absent. If a network partition has cut off the node, it may
    // also have cut off members that still look live.
    const hasMajority = hasHeardMajoritySince(absentSinceMs, rollCall, seen.heardOf);
    const hasLowestId = rollCall.lowerIdCount === 0;
    if (hasLowestId && hasMajority && this.#isEvictionDue(node, round)) return members.eviction(node);

    // No eviction is due, but a departure may be: `left` if the node announced its shutdown, or else `dead`.
    const departure = departureToRecord(
      {
        currentRecord: members.departure(node)?.how,
        wasRecordedBefore: this.#absences.recorded.has(node),
        state: seen.stateOf(node),
        isSuspected: () => seen.isSuspectOrDisconnected(node),
        hadTimeToBeHeard: () => this.#hadTimeToBeHeard(node, round),
      },
      { hasMajority, isSmall: rollCall.isSmallCluster, mayBePartitioned: seen.isStale === true },
    );
    return departure === undefined ? undefined : members.departing(node, departure);
  }

  #isEvictionDue(node: NodeId, { hasMetAllMembers, now }: Round): boolean {
    const downtimeMs = this.goneForMs(node, now);
    if (!hasMetAllMembers || downtimeMs === undefined) return false;
    // If hosts are replaced daily, no member runs long enough to measure a whole day of downtime. The age of the
    // departure record therefore counts too.
    const departure = this.#database.members.departure(node);
    const departureAgeMs = departure === undefined ? 0 : safeWallMsOf(now) - hlcToMs(departure.hlc);
    return Math.max(downtimeMs, departureAgeMs) > this.#config.evictAfterMs;
  }

  /** Whether this member would have heard from the node by now, if the node were running. */
  #hadTimeToBeHeard(node: NodeId, { hasMetAllMembers, now }: Round): boolean {
    const downtimeMs = this.goneForMs(node, now);
    return hasMetAllMembers && downtimeMs !== undefined && downtimeMs >= this.#timeToMeetAllMembersMs;
  }

  /** Returns how long this member has seen the node as down. Undefined if it is up, or is not in the member table. */
  goneForMs(node: NodeId, now: Now): number | undefined {
    return this.#absences.downForMs(node, now);
  }

  /** Remembers which absences have a record, so that none is recorded twice. Call it after committing the writes. */
  noteWritten(): void {
    for (const node of this.#absences.absentSince.keys())
      if (this.#database.members.departure(node) !== undefined) this.#absences.recorded.add(node);
  }
}

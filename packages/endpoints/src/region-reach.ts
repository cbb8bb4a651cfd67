/**
 * Tracks how much of its region an agent reaches by gossip: a minority, exactly half, or a majority.
 *
 * A loss counts at once, but a recovery counts only when the remaining hosts have been checked again. Suppose that
 * `iad-1` was isolated, has declared both peers dead, and now hears from `iad-2`. That makes a majority, but it says
 * nothing about `iad-3`, which may be about to respond too.
 */
import { isMajority, isMinority, isUpFor } from "@patina/base";
import { HOST_PROBES } from "./host-probes.ts";
import { countsTowardsMajority, type ObservedHost } from "./host-states.ts";
import type { Roll } from "./router-rolls.ts";

const [MINORITY, HALF, MAJORITY] = [0, 1, 2];

/** The longest wait for the checks, which normally take less than a second. It equals the shortest suspicion. */
const RECHECK_MS = 5000;

interface Recheck {
  readonly startedMs: number;
  readonly nodes: Set<string>;
  /** Whether gossip has any of the nodes as dead, rather than merely as suspected. */
  hasDeadHost: boolean;
}

export class RegionReach {
  /** Undefined unless a router was asked and has responded. */
  roll: Roll | undefined;
  /** When this agent lost contact with most of its region. Undefined while it reaches at least half. */
  minoritySinceMs: number | undefined;
  /** The hosts to ask at their API port. The list is empty in a majority. */
  hostsToProbe: readonly string[] = [];
  /** Whether no other host responds by gossip. */
  isAlone = false;
  /** Whether some hosts are suspected, and this agent has a majority if the suspicions turn out to be false. */
  isMerelySuspecting = false;
  #level = MAJORITY;
  #withoutMajoritySinceMs: number | undefined;
  #isAskingRouters = false;
  #recheck: Recheck | undefined;

  /** `askRouters` is called only while most hosts are unreachable. `wasDoubted` reads the previous evaluation. */
  update(
    hosts: readonly ObservedHost[],
    nowMs: number,
    askRouters: () => Roll | undefined,
    wasDoubted: (node: string) => boolean,
  ): void {
    // An unreachable host stops being a voter once a majority has recorded its departure.
    const voters = hosts.filter(({ agent, presence }) => countsTowardsMajority(agent, presence));
    const departed = hosts.filter(
      ({ agent, presence }) => presence === "silent" && !countsTowardsMajority(agent, presence),
    );
    // Even a suspect does not count as responding. An isolated agent normally suspects all its peers before it declares
    // any peer dead, so it notices its isolation in time.
    const unresponsive = voters.filter(({ agent }) => !isUpFor("work", agent.state));
    const responding = voters.length - unresponsive.length;
    this.isAlone = responding <= 1;

    // Departures can hide a minority. Suppose that a firewall cuts off three of five hosts, one at a time. A majority
    // records each departure: 4 of 5, then 3 of 4, then 2 of 3. The last two hosts now see themselves as the whole
    // region. So if the departed hosts could change the result, ask the routers which of those hosts are still running.
    this.#isAskingRouters = isMinority(responding, voters.length + departed.length);
    const roll = this.#isAskingRouters ? askRouters() : undefined;
    const departedButRunning = departed.filter((host) => isSeenOnlyByRouters(host, roll));
    // An agent that its clone has displaced gets no replies from anyone. In a region of two it still makes up half,
    // and would otherwise take the traffic from its healthy peer.
    const isDisplaced = hosts.some(({ agent }) => agent.isContested === true);
    const total = voters.length + departedButRunning.length;
    const level = isDisplaced ? MINORITY : levelOf(responding, total);
    const suspects = unresponsive.filter(({ agent }) => agent.state === "suspect");
    this.isMerelySuspecting = suspects.length > 0 && isMajority(responding + suspects.length, total);

    const judged = [...unresponsive, ...departed.filter(({ agent }) => wasDoubted(agent.node))];
    // Without a second host, no check can be confirmed.
    this.#recheck = level > this.#level && !this.isAlone ? this.#updatedRecheck(hosts, judged, nowMs) : undefined;
    if (this.#recheck === undefined) this.#level = level;
    // The last roll stays in force until the checks have ended.
    if (this.#recheck === undefined || roll !== undefined) this.roll = roll;

    this.minoritySinceMs = this.#level === MINORITY ? (this.minoritySinceMs ?? nowMs) : undefined;
    this.#withoutMajoritySinceMs = this.#level === MAJORITY ? undefined : (this.#withoutMajoritySinceMs ?? nowMs);
    // A region may remember many departed hosts, and they must not make it count as too large for the probes.
    const room = Math.max(0, HOST_PROBES.hostsMax - unresponsive.length);
    const latestDeparted = departed.toSorted((a, b) => departedAgoMs(a) - departedAgoMs(b)).slice(0, room);
    const probed = this.#level === MAJORITY ? [] : [...unresponsive, ...latestDeparted];
    this.hostsToProbe = probed.map(({ agent }) => agent.node);
  }

  /** Begins or continues the checks of the `judged` hosts. Returns undefined once they have ended. */
  #updatedRecheck(hosts: readonly ObservedHost[], judged: readonly ObservedHost[], nowMs: number): Recheck | undefined {
    const { startedMs, nodes } = this.#recheck ?? {
      startedMs: nowMs,
      nodes: new Set(judged.map(({ agent }) => agent.node)),
    };
    const left = hosts
      .map(({ agent }) => agent)
      .filter(({ node, state }) => nodes.has(node) && (state === "suspect" || state === "dead"));
    if (left.length === 0 || nowMs - startedMs >= RECHECK_MS) return undefined;
    const hasDeadHost = left.some(({ state }) => state === "dead");
    return { startedMs, nodes: new Set(left.map(({ node }) => node)), hasDeadHost };
  }

  /** The hosts that this agent has judged without a majority, and has yet to check with the help of its peers. */
  get hostsToRecheck(): string[] {
    return [...(this.#recheck?.nodes ?? [])];
  }

  /** Records that a peer cannot reach the node either. Returns whether that check was awaited. */
  noteConfirmedSilence(node: string): boolean {
    return this.#recheck?.nodes.delete(node) === true;
  }

  /** While a dead host has yet to be checked again, the time at which this agent lost its majority. */
  get unverifiedSinceMs(): number | undefined {
    return this.#recheck?.hasDeadHost === true ? this.#withoutMajoritySinceMs : undefined;
  }

  /** Whether the next `update` may have another result, even if the hosts are the same. */
  get mayChangeWithTime(): boolean {
    return this.#isAskingRouters || this.#level !== MAJORITY;
  }
}

function levelOf(responding: number, total: number): number {
  if (isMinority(responding, total)) return MINORITY;
  return isMajority(responding, total) ? MAJORITY : HALF;
}

function departedAgoMs({ agent }: ObservedHost): number {
  return agent.departure?.agoMs ?? 0;
}

/** Whether the host is unreachable from this agent, but has contacted a router. */
export function isSeenOnlyByRouters({ agent, presence }: ObservedHost, roll: Roll | undefined): boolean {
  return presence === "silent" && roll?.nodes.includes(agent.node) === true;
}

/**
 * Tracks how long one host of this region has been unreachable, and derives its "presence", which decides whether its
 * machines get traffic. Grace periods keep routine events from moving traffic. For example, an agent that stops for an
 * upgrade has a minute to return.
 *
 *   the host's agent is             presence
 *   reachable                       `up`
 *   stopped cleanly                 `restarting` for a minute, then `stopped`
 *   not heard of since our start    `awaited` for 20 s, then `silent`
 *   declared dead                   `silent`
 *   evicted from the cluster        `gone`, and after its return `catching-up` until its changes have arrived
 *
 * There are two exceptions. A stopped agent stays `restarting` while its host is moving to another region. An agent
 * that was evicted only by a restore from a backup is `awaited` for 20 s before it is `gone`.
 */
import { type AgentSeen, HOST_STATES, isAgentReachable, lastKnownStateOf, type Presence } from "./host-states.js";

const GRACE_MS = {
  /** The time to return after a clean stop, which is part of every restart and upgrade. */
  left: 60_000,
  /** After its own start, an agent needs this long to hear of all others. */
  unheard: 20_000,
} as const;

export class HostContact {
  #unreachableSinceMs: number | undefined;
  /** Set when the host is evicted for its absence, and cleared once it is back and its changes have arrived. */
  #mustCatchUp = false;

  /** Undefined while the host is reachable. */
  get unreachableSinceMs(): number | undefined {
    return this.#unreachableSinceMs;
  }

  unreachableForMs(nowMs: number): number {
    return nowMs - (this.#unreachableSinceMs ?? nowMs);
  }

  /** Takes in the latest facts about the host's agent, and returns the host's presence. */
  observe(agent: AgentSeen, nowMs: number): Presence {
    this.#unreachableSinceMs = isAgentReachable(agent) ? undefined : (this.#unreachableSinceMs ?? nowMs);
    const presence = presenceByContact(agent, this.unreachableForMs(nowMs));
    if (presence === "gone" && wasEvictedForAbsence(agent)) this.#mustCatchUp = true;
    const countsAsAbsent = HOST_STATES[presence].isMissed;
    if (countsAsAbsent) return presence;

    // The host would get traffic. After an eviction, its rows here may be days old, so its changes must arrive first.
    if (this.#mustCatchUp && agent.isBehind === true) return "catching-up";
    this.#mustCatchUp = false;
    return presence;
  }
}

/** Two other events also make an agent count as evicted, although it has not been away: a renaming, and a restore. */
function wasEvictedForAbsence(agent: AgentSeen): boolean {
  const wasRenamed = agent.isFormerName === true;
  const wasEvictedByRestore = agent.awaitedForMs !== undefined;
  return !wasRenamed && !wasEvictedByRestore;
}

function presenceByContact(agent: AgentSeen, unreachableForMs: number): Presence {
  if (isAgentReachable(agent)) return "up";
  const lastKnownState = lastKnownStateOf(agent);
  const isUnheard = lastKnownState === undefined;
  const isEvicted = !agent.isEnlisted;
  if (isEvicted) {
    // An evicted agent normally gets no grace period. However, a restore also evicts agents that are expected back.
    // Only those have `awaitedForMs`, which is the time since the first host returned after the restore.
    const isAwaitedAfterRestore = agent.awaitedForMs !== undefined && agent.awaitedForMs < GRACE_MS.unheard;
    return isUnheard && isAwaitedAfterRestore ? "awaited" : "gone";
  }
  if (lastKnownState === "dead") return "silent";
  if (isUnheard) return unreachableForMs < GRACE_MS.unheard ? "awaited" : "silent";

  // The agent has stopped cleanly. If its host is moving to another region, its machines keep running meanwhile.
  if (agent.isInTransfer === true) return "restarting";
  // Count from the earliest sign of its absence, so that a delayed leave message does not give a dead host another
  // minute of traffic.
  const stoppedForMs = Math.max(unreachableForMs, agent.departure?.agoMs ?? 0);
  return stoppedForMs < GRACE_MS.left ? "restarting" : "stopped";
}

/**
 * Decides one host's state from the evidence about it and the previous verdict.
 *
 * If one of 10 hosts becomes unreachable, it is `silent`, and its machines lose their traffic. If 7 do, the observing
 * agent is in a _minority_, and may itself be the isolated one. An unreachable host that may still be running is then
 * only `doubted`, and keeps its traffic. Every other presence follows from contact alone.
 */
import type { ProbeVerdict } from "./host-probes.ts";
import { HOST_STATES, type HostState, type ObservedHost, type Presence } from "./host-states.ts";
import { isSeenOnlyByRouters, type RegionReach } from "./region-reach.ts";
import { ROLL_CALL } from "./router-rolls.ts";

interface HostEvidence extends ObservedHost {
  readonly nowMs: number;
  /** How long gossip has not reached the host. */
  readonly unreachableForMs: number;
  readonly reach: Pick<RegionReach, "minoritySinceMs" | "roll" | "isMerelySuspecting">;
  /** What the requests to its API port prove. They are sent only without a majority. */
  readonly probe: ProbeVerdict | undefined;
  /** An older host holds its worker name. */
  readonly isNameHeld: boolean;
}

export interface HostVerdict {
  /** The presence that decides whether the host is absent, and so all removals. Probes never affect it. */
  readonly forRemoval: Presence;
  /** The presence that decides whether its worker is down in endpoint lists. */
  readonly forTraffic: Presence;
  /**
   * The host is silent, and is not doubted without new evidence. Say iad-3 dies at 9:00, and at 10:00 this agent loses
   * contact with most of its region. It keeps sending traffic to the hosts that it cannot reach, but not to iad-3.
   */
  readonly isDefinitelyDown: boolean;
  readonly state: HostState;
  /** Whether the machines that came from this host can be healthy. */
  readonly getsTraffic: boolean;
  /** The host is silent only because it replies to no probe. */
  readonly isUnanswering: boolean;
  /** The verdict may change without new evidence, for example when a grace period runs out. */
  readonly mayChangeWithTime: boolean;
}

/** What one verdict passes on to the next. The presences are undefined for a host that has not been judged yet. */
type HostMemory = Pick<HostVerdict, "isDefinitelyDown"> & Record<"forRemoval" | "forTraffic", Presence | undefined>;

/** How long a host must be silent to be definitely down. An isolated agent notices its isolation sooner than this. */
const SURE_AFTER_MS = 60_000;
/** How long a running host may take to notice a network partition, and to appear on the roll. */
const TIME_TO_JOIN_ROLL_MS = ROLL_CALL.heardMs;
const WAIT_FOR_ROUTERS_MS = ROLL_CALL.validMs;
const TRANSIENT_PRESENCES: readonly Presence[] = ["awaited", "restarting", "catching-up"];

export function judgeHost(host: HostEvidence, before: HostMemory): HostVerdict {
  const { agent, presence, reach, probe } = host;
  const isSilent = presence === "silent";
  const isOnRoll = isSeenOnlyByRouters(host, reach.roll);
  const hasDeparted = agent.departure !== undefined;

  const isDefinitelyDown =
    isSilent && !hasDeparted && !isOnRoll && (before.isDefinitelyDown || isSilenceConclusive(host));
  const mayBeRunning = isSilent && (hasDeparted ? isOnRoll : !isDefinitelyDown);
  const isDoubted = mayBeRunning && getsBenefitOfDoubt(host, before, isOnRoll);

  const isUnanswering = isDoubted && probe === "unanswered" && !isOnRoll;
  const showsLife = isSilent && (probe === "replies" || (isDoubted && !isUnanswering));
  // A silent host's rows may be long outdated, so a brief suspicion of another host must not bring them back.
  const staysSilent = reach.isMerelySuspecting && before.forTraffic === "silent";
  const forTraffic = showsLife && !staysSilent ? "doubted" : presence;

  const state = stateOf(host, forTraffic);
  // If this agent has taken over the name of a doubted host, lookups must not list both hosts' machines.
  const isSuperseded = state === "doubted" && agent.hasObserversName === true;
  return {
    forRemoval: isDoubted ? "doubted" : presence,
    forTraffic,
    state,
    getsTraffic: HOST_STATES[state].traffic === "yes" && !isSuperseded,
    isDefinitelyDown,
    isUnanswering,
    mayChangeWithTime: mayBeRunning || TRANSIENT_PRESENCES.includes(presence),
  };
}

function isSilenceConclusive({ reach, nowMs, unreachableForMs }: HostEvidence): boolean {
  // This agent reaches at least half of its region, so a long silence is the host's fault.
  if (reach.minoritySinceMs === undefined) return unreachableForMs >= SURE_AFTER_MS;
  // This agent may be isolated. A host that is not on the roll is down only if it has had time to get onto it.
  return reach.roll?.isWhole === true && nowMs - reach.minoritySinceMs >= TIME_TO_JOIN_ROLL_MS;
}

/** Whether a silent host that may still be running is doubted, as far as gossip and the roll call can tell. */
function getsBenefitOfDoubt({ reach, nowMs }: HostEvidence, before: HostMemory, isOnRoll: boolean): boolean {
  if (reach.minoritySinceMs === undefined) return false; // An agent that reaches half trusts its own view.
  // The host has only just fallen silent, or was already doubted. This agent's isolation may be the only cause.
  if (before.forRemoval !== "silent") return true;
  // The host was already silent, and has lost its traffic. When most hosts really die at once, some fall silent
  // before this agent notices the minority, and their traffic must not return. So the host gets traffic again only if
  // it is on the roll, or if no router responds in time, which suggests that this agent is the isolated one.
  return reach.roll === undefined ? nowMs - reach.minoritySinceMs >= WAIT_FOR_ROUTERS_MS : isOnRoll;
}

function stateOf({ agent, isNameHeld }: HostEvidence, presence: Presence): HostState {
  if (agent.isRemoved === true) return "removed";
  // A reachable host waits until its name is recorded, and no older host holds that name.
  return presence === "up" && (agent.isUnnamed === true || isNameHeld) ? "waiting" : presence;
}

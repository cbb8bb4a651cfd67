/**
 * Determines whether this agent is in a minority: it reaches less than half of its region, so it may itself be
 * isolated. `WorkerHealth` then stops assuming that unreachable (`silent`) hosts are down.
 */
import { isUpFor } from "@patina/base";
import { type ObservedHost, votes } from "./host-states.js";
import type { Roll } from "./roll-call.js";

interface MajorityCheck {
  readonly isMinority: boolean;
  readonly isAskingRouters: boolean;
  /** The list of agents that have recently contacted the routers. Undefined unless a router was asked and responded. */
  readonly roll: Roll | undefined;
}

export function checkMajority(hosts: readonly ObservedHost[], askRouters: () => Roll | undefined): MajorityCheck {
  // An unreachable host normally stops counting (voting) once a majority has recorded its departure.
  const voters = hosts.filter(({ agent, presence }) => votes(agent, presence));
  const departed = hosts.filter(({ agent, presence }) => presence === "silent" && !votes(agent, presence));
  // The `work` test excludes suspects, because an isolated agent suspects all its peers before it declares one dead.
  const responding = voters.filter(({ agent }) => isUpFor("work", agent.state));
  const isMinorityAmong = (hostCount: number): boolean => responding.length * 2 < hostCount;

  // A firewall may block gossip one host at a time, so that a shrinking majority records each departure: 4 of 5, then
  // 3 of 4, then 2 of 3. If counting the departed hosts would leave a minority, ask the routers which are running.
  const isAskingRouters = isMinorityAmong(voters.length + departed.length);
  const roll = isAskingRouters ? askRouters() : undefined;
  const departedButRunning = departed.filter((host) => isOnlyOnRoll(host, roll));
  const isMinority = isMinorityAmong(voters.length + departedButRunning.length);
  return { isAskingRouters, roll, isMinority };
}

/** Whether the host is unreachable from this agent, but has contacted a router. */
export function isOnlyOnRoll({ agent, presence }: ObservedHost, roll: Roll | undefined): boolean {
  return presence === "silent" && roll?.nodes.includes(agent.node) === true;
}

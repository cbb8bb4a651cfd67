/**
 * Determines whether this agent is in a minority: it reaches less than half of its region, so it may itself be
 * isolated. `WorkerHealth` then stops assuming that unreachable hosts are down.
 *
 * A host normally stops counting (voting) once a majority has recorded its departure. But a firewall may block gossip
 * one host at a time, so that a shrinking majority records each departure: 4 of 5, then 3 of 4, then 2 of 3. As soon as
 * most hosts are unreachable, departed or not, the agent therefore asks the routers for their "roll", the list of
 * agents that have recently contacted them. A departed host on the roll is still running, and counts again.
 */
import { isUpFor } from "@patina/base";
import { type ObservedHost, votes } from "./host-states.js";
import type { Roll } from "./roll-call.js";

interface MajorityCheck {
  readonly isMinority: boolean;
  readonly isAskingRouters: boolean;
  /** Undefined unless a router was asked, and has responded. */
  readonly roll: Roll | undefined;
}

export function checkMajority(hosts: readonly ObservedHost[], askRouters: () => Roll | undefined): MajorityCheck {
  const voters = hosts.filter(({ agent, presence }) => votes(agent, presence));
  const departed = hosts.filter(({ agent, presence }) => presence === "silent" && !votes(agent, presence));
  // Suspects count as absent here, because an isolated agent suspects all its peers before it declares the first one
  // dead.
  const respondingCount = voters.filter(({ agent }) => isUpFor("work", agent.state)).length;
  const isAskingRouters = respondingCount * 2 < voters.length + departed.length;
  const roll = isAskingRouters ? askRouters() : undefined;
  const departedButRunning = departed.filter((host) => isOnlyOnRoll(host, roll));
  const isMinority = respondingCount * 2 < voters.length + departedButRunning.length;
  return { isAskingRouters, roll, isMinority };
}

/** Whether the host is unreachable from this agent, but has contacted a router. */
export function isOnlyOnRoll({ agent, presence }: ObservedHost, roll: Roll | undefined): boolean {
  return presence === "silent" && roll?.nodes.includes(agent.node) === true;
}

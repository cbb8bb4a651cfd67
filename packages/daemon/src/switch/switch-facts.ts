/** Reads from a running agent the facts on which its switch decides. */
import { NO_WORKER } from "@patina/endpoints";
import type { Member } from "@patina/membership";
import { memberOf, type RememberedMember, type SwitchFacts } from "@patina/replication";
import type { DaemonParts } from "../daemon-parts.ts";

/** A lease's worker and name. */
export type Lease = readonly [worker: string, source: string];

/** What an agent had before its switch, which the restored database may lack. */
export interface Handover {
  readonly leases: readonly Lease[];
  readonly areLeasesKept: boolean;
}

export function liveLeasesOf({ database }: DaemonParts, running: readonly string[]): Lease[] {
  const names = database.workers.all();
  return [NO_WORKER, ...running.flatMap((node) => names.get(node) ?? [])].flatMap((worker) =>
    database.registrars.of(worker).flatMap(({ source, isLapsed }): Lease[] => (isLapsed ? [] : [[worker, source]])),
  );
}

/**
 * Returns one member for each address, because a replaced host may have had several node ids. The list begins after
 * this agent's id, so that the agents of a large cluster poll different peers.
 */
export function knownPeersOf({ dataDir, driver }: DaemonParts, remembered: readonly RememberedMember[]): Member[] {
  const self = dataDir.identity.nodeId;
  const byNode = new Map([...remembered.map(memberOf), ...driver.members()].map((it) => [it.nodeId, it]));
  const oldestFirst = [...byNode.values()].sort((a, b) => a.boot - b.boot);
  const placeOf = ({ nodeId }: Member): string => `${Number(nodeId < self)}${nodeId}`;
  return [...new Map(oldestFirst.map((it) => [it.address, it])).values()].sort((a, b) =>
    placeOf(a) < placeOf(b) ? -1 : 1,
  );
}

/** `handover` is set while the agent is settling. */
export function factsOf(parts: DaemonParts, known: readonly Member[], handover: Handover | undefined): SwitchFacts {
  const { agent } = parts.driver;
  const states = new Map(agent.members().map(({ nodeId, state }) => [nodeId, state]));
  return {
    peers: known.map(({ nodeId: node }) => ({
      node,
      state: states.get(node),
      isCaughtUp: agent.hasCaughtUpWith(node),
    })),
    roster: parts.database.members.roster(),
    writers: handover === undefined ? "nothing" : writersOf(parts, handover),
  };
}

function writersOf({ driver, database, fleet }: DaemonParts, handover: Handover): SwitchFacts["writers"] {
  if (fleet.role === "global") return "rows"; // The regions publish their apps again.
  const isLive = ([worker, name]: Lease): boolean =>
    database.registrars.of(worker).some(({ source, isLapsed }) => source === name && !isLapsed);
  if (!handover.leases.every(isLive)) return "leases";
  if (handover.leases.length === 0 || handover.areLeasesKept) return "nothing";
  // An agent's report of expiries is partial until each of its stored leases has been renewed or has expired.
  const { lapses } = driver.agent;
  const isUnrenewed = (node: string): boolean => lapses.completeSinceMs(node) === undefined;
  return lapses.own.isPartial || [...lapses.asked].some(isUnrenewed) ? "leases" : "rows";
}

/**
 * Decides whether an agent that cannot read a restore in its store believes its peers that there was one. The verdict
 * only takes the agent out of service. Its data is replaced only when the store says so.
 */
import { SWITCH_LIMITS } from "./limits.ts";
import { isAfter, type Sighting, type Sightings } from "./peers.ts";

export interface HearsayFacts {
  readonly nowMs: number;
  readonly self: string;
  readonly generation: number;
  /** All members of the agent's generation, whether or not they respond. What any other peer says does not count. */
  readonly members: readonly string[];
  /** The peers that are being polled. */
  readonly asked: readonly string[];
  readonly peers: Sightings;
}

/** Returns when the peers last confirmed that they have left this agent behind, or undefined if they have not. */
export function judgeHearsay(confirmedMs: number | undefined, facts: HearsayFacts): number | undefined {
  const { nowMs, generation, members, peers } = facts;
  const asked = facts.asked.filter((node) => members.includes(node));
  const responding = asked.filter((node) => peers[node]?.generation !== undefined);
  const witnesses = responding.filter((node) => isWitness(peers[node], generation));
  const isMost = 2 * witnesses.length > responding.length;
  const hasAnySwitched = witnesses.some((node) => isAfter(peers[node], generation));

  if (confirmedMs !== undefined) {
    if (responding.length > 0 && !isMost) return undefined;
    if (hasAnySwitched) return nowMs;
    return nowMs - confirmedMs < SWITCH_LIMITS.absenceMs ? confirmedMs : undefined;
  }
  // The first response is not the majority's.
  if (asked.some((node) => peers[node] === undefined) || !isMost || !hasAnySwitched) return undefined;
  return witnesses.length > 1 || believesSoleWitness(witnesses, facts) ? nowMs : undefined;
}

/** A witness has read the restore in its own store. An agent that merely repeats what it has heard is none. */
function isWitness(peer: Sighting | undefined, generation: number): boolean {
  const hasRead = peer?.progress === "staging" || peer?.progress === "blocked";
  return isAfter(peer, generation) || (hasRead && peer.generation === generation);
}

/**
 * In a partition, several agents may each reach only the same faulty peer, such as one with another fleet's store. Only
 * the member with the lowest id believes a single witness, so that such a peer cannot stop them all. A member whose
 * port is closed takes no writes, and so does not count.
 */
function believesSoleWitness(witnesses: readonly string[], { self, members, peers }: HearsayFacts): boolean {
  return members.every((node) => node >= self || witnesses.includes(node) || peers[node]?.progress === "exited");
}

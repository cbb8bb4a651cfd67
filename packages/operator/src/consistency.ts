/**
 * Checks whether a running fleet is consistent, for `patina verify`, `patina dev` and `patina tour`. All agents of a
 * cluster must have the same digest, which is the sum of the hashes of all their rows. The routers' index must also
 * list exactly the apps that each region has.
 */
import { PatinaClient } from "@patina/api/client";
import { API } from "@patina/contract";
import { monotonicMs } from "@patina/system";
import type { Fleet, FleetAgent } from "./fleet-file.ts";
import { checkIndex, isIndexCorrect } from "./index-check.ts";

export interface AgentDigest {
  readonly agent: string;
  readonly cluster: string;
  /** Undefined if the agent did not answer. */
  readonly digest: string | undefined;
  /** The number of transactions that the agent knows to be missing. */
  readonly gaps: number;
  /** The number of replicated changes that the agent could not apply. */
  readonly quarantined: number;
}

export async function digestsOf(cluster: string, agents: readonly FleetAgent[]): Promise<AgentDigest[]> {
  return Promise.all(
    agents.map(async ({ name, api }) => {
      const client = new PatinaClient(api, { timeoutMs: 3000 });
      const report = await client.call(API.getDigest).catch(() => undefined);
      const { gaps = 0, quarantined = 0 } = report ?? {};
      return { agent: name, cluster, digest: report?.digest, gaps, quarantined };
    }),
  );
}

/** Whether all agents have responded, and have the same digest. */
export function doAllDigestsMatch(digests: readonly AgentDigest[]): boolean {
  const [first] = digests;
  return first?.digest !== undefined && digests.every(({ digest }) => digest === first.digest);
}

const POLL_MS = 250;

/**
 * Polls the condition, and returns false if a check that began after `withinMs` still finds it unmet. The time that the
 * checks take counts too, since each may wait seconds for an unresponsive agent.
 */
export async function waitUntil(condition: () => Promise<boolean>, withinMs: number): Promise<boolean> {
  const deadlineMs = monotonicMs() + withinMs;
  for (;;) {
    const isLastCheck = monotonicMs() >= deadlineMs;
    if (await condition()) return true;
    if (isLastCheck) return false;
    await new Promise((resolve) => setTimeout(resolve, POLL_MS));
  }
}

/**
 * Waits until the digests of every cluster are equal and the index is correct. Returns the remaining difference if time
 * runs out.
 */
export async function waitUntilConsistent(
  fleet: Fleet,
  router: PatinaClient,
  withinMs: number,
): Promise<string | undefined> {
  let inconsistency: string | undefined = "never looked";
  await waitUntil(async () => (inconsistency = await inconsistencyOf(fleet, router)) === undefined, withinMs);
  return inconsistency;
}

async function inconsistencyOf(fleet: Fleet, router: PatinaClient): Promise<string | undefined> {
  for (const [cluster, agents] of [...Object.entries(fleet.regions), ["global", fleet.global] as const]) {
    const digests = await digestsOf(cluster, agents);
    if (!doAllDigestsMatch(digests)) return `${cluster}: the agents' digests differ`;
  }
  const index = await checkIndex(fleet, router);
  if (isIndexCorrect(index)) return undefined;
  const { ghosts, missing } = index; // A ghost is an index entry that its region does not have.
  return `the index has ${ghosts.length} ghosts and lacks ${missing.length} rows, e.g. ${ghosts[0] ?? missing[0]}`;
}

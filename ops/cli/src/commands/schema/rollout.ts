/**
 * Follows a schema as it spreads through a cluster, for `patina schema`. A schema is sent to one agent, which gives it
 * the next version number and replicates it. This file chooses that agent, and polls the others until they have adopted
 * the version. Two schemas that are applied at the same time can get the same number, so hashes are compared too.
 */
import { PatinaClient } from "@patina/api/client";
import { AppError, isUpFor } from "@patina/base";
import { type Answer, API } from "@patina/contract";
import { findAgent, type FleetAgent, waitUntil } from "@patina/operator";
import { note } from "../../output.ts";

/** `bestConnected` compares at most this many agents, and gives each `COMPARE_WITHIN_MS` to respond. */
const COMPARED_MAX = 8;
const COMPARE_WITHIN_MS = 2000;
/** Ranks an unreachable agent below one that sees no live member. */
const UNREACHABLE = -1;

export type Applied = Answer<typeof API.applySchema>;

/** The schema that one agent has. The version and hash are undefined if the agent is unreachable. */
interface Adoption {
  readonly agent: string;
  readonly version: number | undefined;
  readonly hash: string | undefined;
}

/**
 * Returns a responding agent, preferably the one that sees the most live members. A schema sent to an isolated agent
 * would not spread until the network partition ends.
 */
export async function bestConnected(agents: readonly FleetAgent[], name: string): Promise<PatinaClient> {
  const asking = agents.slice(0, COMPARED_MAX).map(async (agent) => {
    const client = new PatinaClient(agent.api, { timeoutMs: COMPARE_WITHIN_MS });
    const answer = await client.call(API.listMembers).catch(() => undefined);
    return { agent, alive: answer?.members.filter(({ state }) => isUpFor("work", state)).length ?? UNREACHABLE };
  });
  const best = (await Promise.all(asking)).sort((a, b) => b.alive - a.alive).map(({ agent }) => agent);
  return findAgent([...best, ...agents.slice(COMPARED_MAX)], name);
}

/**
 * Waits until every agent has the version, and prints a note if the wait times out. Throws `schema-conflict` if another
 * schema has taken that number.
 */
export async function waitForSchemaVersion(
  agents: readonly FleetAgent[],
  { version, hash }: Pick<Applied, "version" | "hash">,
  timeoutMs: number,
): Promise<Adoption[]> {
  let adopted: Adoption[] = [];
  await waitUntil(async () => {
    adopted = (await fetchSchemaVersions(agents)).filter((it) => (it.version ?? 0) >= version);
    const other = adopted.find((it) => it.version === version && it.hash !== hash);
    if (other === undefined) return adopted.length === agents.length;
    throw new AppError(
      "schema-conflict",
      `another schema was applied as version ${version} at the same time, and replaced this one`,
      {
        hint: `${other.agent} has the other schema. Review it with \`patina schema show --region REGION\`, update the file, and apply it again.`,
      },
    );
  }, timeoutMs);
  const pending = agents.map(({ name }) => name).filter((name) => !adopted.some(({ agent }) => agent === name));
  if (pending.length > 0) {
    note(
      `Timed out after ${timeoutMs / 1000} s waiting for ${pending.join(", ")} to confirm schema version ${version}. ` +
        "The change is committed, and continues to replicate.",
    );
  }
  return adopted;
}

export async function fetchSchemaVersions(agents: readonly FleetAgent[]): Promise<Adoption[]> {
  return Promise.all(
    agents.map(async ({ name: agent, api }) => {
      const document = await new PatinaClient(api).call(API.getSchema).catch(() => undefined);
      // The history lists the newest version first. An agent without any history counts as version 0.
      return { agent, version: document && (document.history[0]?.version ?? 0), hash: document?.hash };
    }),
  );
}

/**
 * Tells the agents how much of their tokens, orders and events a restore has copied. Each agent carries the rest over
 * by itself when it switches.
 */
import { Ranges } from "@patina/base";
import {
  type GenerationRecord,
  highestGenerationInUse,
  listCheckpoints,
  type ObjectStore,
  shortOrigin,
} from "@patina/checkpoint";
import { previousRestore } from "./generations.ts";
import type { ReplicaRecords } from "./replica-records.ts";

/**
 * `agentGeneration` is the highest among the running agents. Returns undefined if nothing was read, because an agent
 * that returns later would then take all its records for late ones.
 */
export async function copiedVersions(
  objects: ObjectStore,
  cluster: string,
  replicas: readonly ReplicaRecords[],
  agentGeneration: number,
): Promise<GenerationRecord["copied"]> {
  if (replicas.length === 0) return undefined;
  const generation = Math.max(agentGeneration, await highestGenerationInUse(objects, cluster));
  // If no agent has applied the previous restore, the records are still those which that restore had copied.
  if (agentGeneration < generation && (await listCheckpoints(objects, cluster, { generation }, 1)).length === 0)
    return (await previousRestore(objects, cluster, generation + 1))?.copied;

  const versions: Record<string, string> = {};
  for (const [origin, held] of replicas.flatMap(({ holdings }) => Object.entries(holdings))) {
    const key = shortOrigin(origin);
    versions[key] = Ranges.parse(versions[key] ?? "")
      .union(Ranges.parse(held))
      .toString();
  }
  const latest = replicas.reduce((most, { latest: it = 0n }) => (it > most ? it : most), 0n);
  return { generation, versions, latest: String(latest) };
}

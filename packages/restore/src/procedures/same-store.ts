/**
 * Checks that a command uses the same object store as the running agents, because agents never see a restore that is
 * written to another store. Comparing URLs is not enough, since one store can have several. Nor is comparing contents,
 * since a fresh copy has the same objects as its original. If the URLs differ, an agent therefore writes a new object,
 * and the command looks for it.
 */
import { PatinaClient } from "@patina/api/client";
import { AppError, asAppError } from "@patina/base";
import { foreignStore, type ObjectStore, checkOwnership } from "@patina/checkpoint";
import { API } from "@patina/contract";
import { type FleetAgent, isUnreachable, mapLimited } from "@patina/operator";
import type { RestoreCluster } from "./request.js";
import type { RunningAgent } from "./running-agents.js";

/** The timeout is long, because the agent has to contact its store before it responds. */
const ANSWER_WITHIN_MS = 30_000;

/**
 * Throws `store-differs` or `store-foreign` if all running agents use a store other than `objects`. It writes nothing
 * to `objects` in that case.
 */
export async function refuseOtherStore(
  { cluster, claimant }: Pick<RestoreCluster, "cluster" | "claimant">,
  objects: ObjectStore,
  running: readonly RunningAgent[],
): Promise<void> {
  const byStore = (await mapLimited(running, storeOf)).flat();
  const causes = await whyOtherStore(objects, new Map(byStore.map(([url, agent]) => [url, { ...agent, cluster }])));
  if (causes === undefined) return;
  // The stores differ. If the operator's CAs show that this one belongs to another fleet, report that instead.
  if (claimant.authorities.length > 0 && (await checkOwnership(objects, cluster, claimant)) === "foreign")
    throw foreignStore(objects, cluster);
  throw new AppError(
    "store-differs",
    `the agents of ${cluster} would not follow a restore in ${objects.url}: ${causes.join("; ")}`,
    {
      hint: "Nothing was changed. To read a region from a copy, name it with --source instead of --store. To move to it, first set checkpoint.store at the agents.",
    },
  );
}

/**
 * Returns a line of explanation for each store that the agents use. Undefined if one of those stores is `objects`, or
 * if there are none.
 */
export async function whyOtherStore(
  objects: ObjectStore,
  byStore: ReadonlyMap<string, FleetAgent & { readonly cluster: string }>,
): Promise<string[] | undefined> {
  if (byStore.size === 0 || byStore.has(objects.url)) return undefined;
  const causes: string[] = [];
  for (const [url, agent] of byStore) {
    const probeKey = await probeAt(agent).catch(asAppError);
    if (probeKey instanceof AppError)
      causes.push(`${agent.name} uses ${url}, and cannot show that it is the same (${probeKey.message})`);
    else if ((await objects.head(probeKey)) !== undefined) return undefined;
    else causes.push(`${agent.name} uses ${url}`);
  }
  return causes;
}

/**
 * Returns the agent's store URL, paired with the agent. The result is empty if the agent is restarting or has no store.
 */
async function storeOf(agent: FleetAgent): Promise<[string, FleetAgent][]> {
  try {
    const client = new PatinaClient(agent.api, { timeoutMs: ANSWER_WITHIN_MS });
    const { checkpoints } = await client.call(API.getFleet);
    return typeof checkpoints === "string" ? [[checkpoints, agent]] : [];
  } catch (thrown) {
    if (isUnreachable(thrown)) return [];
    throw thrown;
  }
}

/** Has the agent write a new object to its store, and returns the object's key. */
async function probeAt({ api }: FleetAgent): Promise<string> {
  return (await new PatinaClient(api, { timeoutMs: ANSWER_WITHIN_MS }).call(API.probeStore)).key;
}

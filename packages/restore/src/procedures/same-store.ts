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
  const pairs = (await mapLimited(running, askForStoreUrl)).flat();
  // The map keeps one agent for each distinct URL, so that each URL is tested only once.
  const causes = await whyOtherStore(objects, new Map(pairs.map(([url, agent]) => [url, { ...agent, cluster }])));
  if (causes === undefined) return;
  // The stores differ. `claimant` identifies the operator's fleet by its CAs (`authorities`). If those show that the
  // command's store belongs to another fleet, report that more specific error.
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
  agentByStoreUrl: ReadonlyMap<string, FleetAgent & { readonly cluster: string }>,
): Promise<string[] | undefined> {
  if (agentByStoreUrl.size === 0 || agentByStoreUrl.has(objects.url)) return undefined;
  const causes: string[] = [];
  for (const [url, agent] of agentByStoreUrl) {
    const probeKey = await haveAgentWriteProbe(agent).catch(asAppError);
    // If the agent's new object appears in `objects`, both URLs lead to one store, and the search is over.
    if (probeKey instanceof AppError)
      causes.push(`${agent.name} uses ${url}, and cannot show that it is the same (${probeKey.message})`);
    else if ((await objects.head(probeKey)) !== undefined) return undefined;
    else causes.push(`${agent.name} uses ${url}`);
  }
  return causes;
}

/** Returns one `[url, agent]` pair, or none if the agent is restarting or has no store. */
async function askForStoreUrl(agent: FleetAgent): Promise<[string, FleetAgent][]> {
  try {
    const client = new PatinaClient(agent.api, { timeoutMs: ANSWER_WITHIN_MS });
    const { checkpoints: storeUrl } = await client.call(API.getFleet);
    return typeof storeUrl === "string" ? [[storeUrl, agent]] : [];
  } catch (thrown) {
    if (isUnreachable(thrown)) return [];
    throw thrown;
  }
}

/** Has the agent write a new object to its store, and returns the object's key. */
async function haveAgentWriteProbe({ api }: FleetAgent): Promise<string> {
  return (await new PatinaClient(api, { timeoutMs: ANSWER_WITHIN_MS }).call(API.probeStore)).key;
}

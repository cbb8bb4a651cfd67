/**
 * Checks that a command uses the same object store as the running agents. The agents would never see a restore that was
 * written to another store.
 *
 * Two different URLs can lead to one store, and two different stores can hold copies of the same objects. So if the
 * URLs differ, an agent writes a new object (a probe) to its store, and the command looks for the probe in its own.
 */
import { PatinaClient } from "@patina/api/client";
import { AppError, asAppError } from "@patina/base";
import { foreignStoreError, type ObjectStore, checkOwnership } from "@patina/checkpoint";
import { API } from "@patina/contract";
import { type FleetAgent, isUnreachable, mapLimited } from "@patina/operator";
import type { RestoreCluster } from "./request.ts";
import type { RunningAgent } from "./running-agents.ts";

/** The timeout is long, because the agent has to contact its store before it responds. */
const ANSWER_WITHIN_MS = 30_000;
const PROBE_ROUNDS_MAX = 2;

/**
 * Throws `store-differs` or `store-foreign` if agents report their stores, and none can be shown to be the command's
 * (`ourStore`). One agent that uses `ourStore` is enough to pass. The command itself writes nothing here.
 */
export async function assertAgentsUseStore(
  { cluster, claimant }: Pick<RestoreCluster, "cluster" | "claimant">,
  ourStore: ObjectStore,
  running: readonly RunningAgent[],
): Promise<void> {
  const pairs = (await mapLimited(running, askForStoreUrl)).flat();
  // Each round tests each distinct URL once. A further round asks other agents, in case the first cannot write.
  let untested = pairs;
  let causes: string[] | undefined;
  for (let round = 0; round < PROBE_ROUNDS_MAX && untested.length > 0; round++) {
    const agentByUrl = new Map(untested.map(([url, agent]) => [url, { ...agent, cluster }]));
    const mismatch = await probeForStoreMismatch(ourStore, agentByUrl);
    if (mismatch === undefined) return;
    causes ??= mismatch;
    untested = untested.filter(([url, { api }]) => agentByUrl.get(url)?.api !== api);
  }
  if (causes === undefined) return;
  // The stores differ. If the command's store even belongs to another fleet, report that instead. This test needs the
  // operator's CAs (`claimant.authorities`).
  if (claimant.authorities.length > 0 && (await checkOwnership(ourStore, cluster, claimant)) === "foreign")
    throw foreignStoreError(ourStore, cluster);
  throw new AppError(
    "store-differs",
    `the agents of ${cluster} would not follow a restore in ${ourStore.url}: ${causes.join("; ")}`,
    {
      hint: "Nothing was changed. To read a region from a copy, name it with --source instead of --store. To move to it, first set checkpoint.store at the agents.",
    },
  );
}

/**
 * Returns the reasons why the agents' stores are not `ourStore`, one for each store. Returns undefined if the check
 * passes: some agent uses `ourStore`, or there is no agent to ask.
 */
export async function probeForStoreMismatch(
  ourStore: ObjectStore,
  agentByStoreUrl: ReadonlyMap<string, FleetAgent & { readonly cluster: string }>,
): Promise<string[] | undefined> {
  if (agentByStoreUrl.size === 0 || agentByStoreUrl.has(ourStore.url)) return undefined;
  const causes: string[] = [];
  for (const [url, agent] of agentByStoreUrl) {
    const probeKey = await haveAgentWriteProbe(agent).catch(asAppError);
    // There are three outcomes: the write failed, the probe is in `ourStore` (same store), or the probe is missing.
    if (probeKey instanceof AppError)
      causes.push(`${agent.name} uses ${url}, and cannot show that it is the same (${probeKey.message})`);
    else if ((await ourStore.head(probeKey)) !== undefined) return undefined;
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

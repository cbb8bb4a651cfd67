/**
 * Connects to a running cluster for `patina region undo` and `patina salvage replay`, which write earlier states of
 * rows back. They need each worker's agent, because only a row's owner may write it. They also need one agent that has
 * the writes of all the others, the "reader", from which they read the present rows.
 */
import { setTimeout as delay } from "node:timers/promises";
import { PatinaClient } from "@patina/api/client";
import { AppError, type Hlc, must } from "@patina/base";
import { type Answer, API } from "@patina/contract";
import { agentsOfCluster, type Fleet, type FleetAgent, isUnreachable, mapLimited } from "@patina/operator";
import { parseSchema, type Schema } from "@patina/database";

export interface LiveCluster {
  readonly name: string;
  /** A number that each restore increases. Agents with a lower number have missed a restore, and are ignored. */
  readonly generation: number;
  readonly schema: Schema;
  /**
   * The latest timestamp at any agent when the command began. It is used instead of the workstation's clock, which may
   * be wrong.
   */
  readonly began: Hlc;
  /** The agent to read from. It also writes the rows that have no owner. */
  readonly reader: PatinaClient;
  /** The agents that answer, by worker. */
  readonly agents: ReadonlyMap<string, PatinaClient>;
}

type Digest = Answer<typeof API.getDigest>;

interface RespondingAgent extends Digest {
  readonly client: PatinaClient;
  readonly worker: string;
}

const CATCH_UP_ATTEMPTS_MAX = 60;
const POLL_EVERY_MS = 250;

/**
 * Throws `region-unknown`, `region-unreachable` or `not-ready`, or the error of an agent that rejects the credential.
 */
export async function openLiveCluster(fleet: Fleet, name: string): Promise<LiveCluster> {
  const responding = (await mapLimited(agentsOfCluster(fleet, name), ask))
    .flat()
    .filter((it) => it.cluster.name === name);
  if (responding.length === 0) {
    throw new AppError("region-unreachable", `no agent of ${name} answers`, {
      hint: `Start them. If their data is lost, use \`patina region restore --region ${name} --from latest\`.`,
    });
  }
  const generation = Math.max(...responding.map(({ cluster }) => cluster.generation));
  const agents = responding.filter(({ cluster }) => cluster.generation === generation);
  const reader = await findCaughtUpAgent(name, agents);
  const { sql } = await reader.call(API.getSchema);
  return {
    name,
    generation,
    schema: parseSchema(sql),
    began: agents.map(({ hlc }) => BigInt(hlc)).reduce((a, b) => (a > b ? a : b)),
    reader,
    agents: new Map(agents.map(({ worker, client }) => [worker, client])),
  };
}

/** Returns the agent's digest and worker name. The result is empty if the agent is unreachable or not ready. */
async function ask({ api }: FleetAgent): Promise<RespondingAgent[]> {
  const client = new PatinaClient(api);
  try {
    const digest = await client.call(API.getDigest);
    const { worker } = await client.call(API.listHandoffs); // Called only because its response names the worker.
    return [{ ...digest, client, worker }];
  } catch (thrown) {
    if (isUnreachable(thrown) || (thrown instanceof AppError && thrown.code === "not-ready")) return [];
    throw thrown;
  }
}

/**
 * Waits for an agent that has every other agent's writes. An agent that has received only some of the mistaken writes
 * would show only some of the rows to revert.
 */
async function findCaughtUpAgent(name: string, agents: readonly RespondingAgent[]): Promise<PatinaClient> {
  let problem = "";
  for (let attempt = 0; attempt < CATCH_UP_ATTEMPTS_MAX; attempt++) {
    const { client, worker } = must(agents[attempt % agents.length], "an agent");
    const { holdings } = await client.call(API.getDigest);
    const { ready } = await client.call(API.getReadiness);
    const ahead = agents.find((it) => hasWrittenBeyond(it, holdings));
    if (ready && ahead === undefined) return client;
    problem = ahead === undefined ? `${worker} is not ready` : `${worker} lacks writes of ${ahead.worker}`;
    await delay(POLL_EVERY_MS);
  }
  throw new AppError("not-ready", `no agent of ${name} has all its writes: ${problem}`, {
    hint: "Nothing was changed. Wait until `patina verify` passes, or stop the agents that are cut off.",
  });
}

/**
 * Whether the agent has made writes that `holdings` lacks. Holdings give the highest transaction number from each
 * origin (a database in which writes were made), and the ids of an agent's own origins start with its node id.
 */
function hasWrittenBeyond(agent: RespondingAgent, holdings: Digest["holdings"]): boolean {
  return Object.entries(agent.holdings).some(
    ([origin, highest]) => origin.startsWith(agent.node) && highest > (holdings[origin] ?? 0),
  );
}

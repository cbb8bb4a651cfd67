/** What the one agent that this host reaches can tell `patina status` about the agents that it does not. */
import { setTimeout as delay } from "node:timers/promises";
import { PatinaClient } from "@patina/api/client";
import { type Answer, API } from "@patina/contract";
import { type entranceOf, GLOBAL_CLUSTER } from "@patina/operator";
import { seconds } from "../output.js";

type Entrance = NonNullable<ReturnType<typeof entranceOf>>;
type Report = Answer<typeof API.getClusterReport>;

const TIMEOUT_MS = 3000;
/** An agent begins to ask its members for their readiness when it is first asked itself. */
const MEMBERS_ANSWER_WITHIN_MS = 1000;

export interface Hearsay {
  /** Undefined if the entrance cannot tell. */
  readonly ready?: number;
  readonly agents?: number;
  readonly apps?: number;
  readonly checkpointAgeMs?: number | null;
  readonly problems: readonly string[];
  readonly warnings: readonly string[];
}

/** By cluster. A cluster of which the entrance knows nothing is missing. */
export async function hearsayAt(entrance: Entrance): Promise<Map<string, Hearsay>> {
  const client = new PatinaClient(entrance.api, { timeoutMs: TIMEOUT_MS });
  const ask = async (): Promise<Map<string, Hearsay>> =>
    entrance.cluster === GLOBAL_CLUSTER
      ? ofFleet(client).catch(async () => ofHeartbeats(client))
      : new Map([[entrance.cluster, ofReport(entrance.cluster, await client.call(API.getClusterReport))]]);
  // An agent that does not answer, or refuses the caller, is named by `status` itself.
  const answer = async (): Promise<Map<string, Hearsay>> => ask().catch(() => new Map());
  await answer();
  await delay(MEMBERS_ANSWER_WITHIN_MS);
  return answer();
}

async function ofFleet(router: PatinaClient): Promise<Map<string, Hearsay>> {
  const { regions, routers } = await router.call(API.getFleetOverview);
  const heard = regions.map(({ region, apps, report, failure }): [string, Hearsay] => {
    if (failure !== null)
      return [region, { ready: 0, problems: [`${region} does not answer the routers: ${failure}`], warnings: [] }];
    return [region, { apps, ...(report === null ? { problems: [], warnings: [] } : ofReport(region, report)) }];
  });
  return new Map([...heard, [GLOBAL_CLUSTER, ofReport(GLOBAL_CLUSTER, routers)]]);
}

/** For a router without the web page. */
async function ofHeartbeats(router: PatinaClient): Promise<Map<string, Hearsay>> {
  const { regions } = await router.call(API.listRegions);
  const { members } = await router.call(API.listMembers);
  const { down } = await router.call(API.getFleet);
  const problems = members.flatMap(({ nodeId, meta }) => (down.includes(nodeId) ? `global ${meta.api} is down` : []));
  const heard = regions.map(({ region, apps, grade, ageMs }): [string, Hearsay] => {
    const silent = `the routers have not heard from ${region} for ${seconds(ageMs)}`;
    return [region, { apps, problems: grade === "fresh" ? [] : [silent], warnings: [] }];
  });
  return new Map([...heard, [GLOBAL_CLUSTER, { problems, warnings: [] }]]);
}

function ofReport(cluster: string, { by, workers, notices, checkpoints }: Report): Hearsay {
  const agents = Object.values(workers).reduce((sum, some) => sum + some, 0);
  const words = { dead: "down", stopped: "stopped", behind: "not ready", differs: "with other rows" } as const;
  const unwell = Object.entries(words).flatMap(([state, word]) => {
    const some = workers[state as keyof typeof words] ?? 0;
    return some === 0 ? [] : `${cluster} has ${some} of ${agents} agents ${word}, as ${by} sees them`;
  });
  const said = (isProblem: boolean): string[] =>
    notices.flatMap((it) => ((it.isProblem ?? false) === isProblem ? `${cluster} ${it.worker}: ${it.text}` : []));
  return {
    agents,
    ready: workers.alive ?? 0,
    checkpointAgeMs: checkpoints?.ageMs ?? null,
    problems: [...unwell, ...said(true)],
    warnings: said(false),
  };
}

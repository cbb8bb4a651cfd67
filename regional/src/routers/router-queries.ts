/**
 * The requests with which a worker discovers routers. Failures are not logged, because publishing and lookups run into
 * the same failures and report them.
 */
import { PatinaClient } from "@patina/api";
import { isUpFor } from "@patina/base";
import { API, type Route } from "@patina/contract";
import type { RouterAnswers } from "@patina/publisher";
import { GLOBAL_CLUSTER } from "@patina/operator";
import { z } from "zod";

const TIMEOUT_MS = 2000;

const member = z.object({ state: z.string(), meta: z.object({ api: z.string() }) });
const membersDocument = z.object({ self: member, members: z.array(member) });
const fleetDocument = z.object({ global: z.array(z.string()) });

/** Returns, for each router that responds, the URLs of the routers that its gossip lists as alive or suspect. */
export async function askRoutersForMembers(apis: readonly string[]): Promise<RouterAnswers> {
  const answers = new Map<string, string[]>();
  const asking = apis.map(async (api) => {
    // The address may have been reassigned to a worker, whose members are not routers. So first request the index,
    // which only a router serves.
    if ((await tryRequest(api, API.getIndex, z.object({}), GLOBAL_CLUSTER)) === undefined) return;
    const answer = await tryRequest(api, API.listMembers, membersDocument, GLOBAL_CLUSTER);
    if (answer === undefined) return;
    const running = [answer.self, ...answer.members].filter(({ state }) => isUpFor("presence", state));
    answers.set(
      api,
      running.map(({ meta }) => meta.api),
    );
  });
  await Promise.all(asking);
  return answers;
}

/** Asks another worker for the routers' URLs (`global`). Returns undefined if it does not respond. */
export function askPeerForRouters(peerApi: string): Promise<{ global: string[] } | undefined> {
  return tryRequest(peerApi, API.getFleet, fleetDocument);
}

async function tryRequest<T>(
  api: string,
  route: Route,
  schema: z.ZodType<T>,
  cluster?: string,
): Promise<T | undefined> {
  const answer = new PatinaClient(api, { timeoutMs: TIMEOUT_MS, cluster }).call(route);
  return schema.safeParse(await answer.catch(() => undefined)).data;
}

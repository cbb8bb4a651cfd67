/**
 * Extends the lifetime of an API token or a join token, for `patina token extend`. The secret stays the same, so
 * nothing has to be redistributed to clients or hosts. An operator who authenticates with a certificate also signs the
 * extension, because agents that require a signature for a token ignore an unsigned extension of it.
 */
import { PatinaClient } from "@patina/api/client";
import { AppError } from "@patina/base";
import { type Answer, API } from "@patina/contract";
import { clusterFlag } from "@patina/health";
import { agentsOfCluster, certificateFor, type Fleet, mapLimited } from "@patina/operator";
import { extensionOf, signGrant } from "@patina/security";
import { systemNow } from "@patina/system";

const TIMEOUT_MS = 3000;

/**
 * Makes the token valid for `seconds` from now. The request goes to an agent that has the token, so all agents are
 * asked for their tokens first.
 */
export async function extendToken(
  fleet: Fleet,
  cluster: string,
  id: string,
  seconds: number,
): Promise<Answer<typeof API.extendToken>> {
  const agents = agentsOfCluster(fleet, cluster);
  const answers = await mapLimited(agents, async ({ api }) =>
    new PatinaClient(api, { timeoutMs: TIMEOUT_MS }).call(API.listTokens).then(
      ({ tokens, join_tokens: joins = [] }) => ({ api, has: [...tokens, ...joins].some((it) => it.id === id) }),
      (error: unknown) => ({ error }),
    ),
  );
  const answered = answers.filter((it) => "has" in it);
  const holder = answered.find(({ has }) => has);
  if (holder === undefined) {
    const [failure] = answers.filter((it) => "error" in it);
    if (answered.length === 0 && failure !== undefined) throw failure.error;
    throw new AppError("row-absent", `${cluster} has no token ${id.slice(0, 16)}`, {
      hint: `\`patina token list ${clusterFlag(cluster)}\` shows its tokens. A revoked one cannot be extended.`,
    });
  }
  const operatorKeys = certificateFor(fleet, cluster, process.env);
  const nowMs = Math.floor(systemNow().wallMs);
  const body = {
    expires_in_seconds: seconds,
    ...(operatorKeys && { signed: signGrant(operatorKeys, extensionOf(id, nowMs + seconds * 1000), nowMs) }),
  };
  return new PatinaClient(holder.api).call(API.extendToken, { path: { id }, body });
}

/** `patina token extend`: moves the end of a token or a join token, so that nobody has to hand out a new secret. */
import { PatinaClient } from "@patina/api/client";
import { AppError } from "@patina/base";
import { type Answer, API } from "@patina/contract";
import { agentsOfCluster, certificateFor, type Fleet, mapLimited } from "@patina/operator";
import { extensionOf, signGrant } from "@patina/security";
import { systemNow } from "@patina/system";
import { note } from "../output.js";

const TIMEOUT_MS = 3000;
/** Further agents are only counted. */
const NAMED_MAX = 5;

/** Any agent that has the token can extend it. Those of earlier releases keep its former end, and are named on stderr. */
export async function extendToken(
  fleet: Fleet,
  cluster: string,
  id: string,
  seconds: number,
): Promise<Answer<typeof API.extendToken>> {
  const agents = agentsOfCluster(fleet, cluster);
  const answers = await mapLimited(agents, async ({ name, api }) => {
    // Only this release lists join tokens.
    const found = await new PatinaClient(api, { timeoutMs: TIMEOUT_MS }).call(API.listTokens).then(
      ({ tokens, join_tokens: joins }) => ({
        isEarlier: joins === undefined,
        has: [...tokens, ...(joins ?? [])].some((it) => it.id === id),
      }),
      (error: unknown) => ({ error }),
    );
    return { name, api, ...found };
  });
  const answered = answers.filter((it) => "has" in it);
  const able = answered.find(({ has, isEarlier }) => has && !isEarlier);
  const earlier = answered.flatMap(({ name, isEarlier }) => (isEarlier ? name : []));
  if (able === undefined) {
    const [failure] = answers.filter((it) => "error" in it);
    if (answered.length === 0 && failure !== undefined) throw failure.error;
    if (earlier.length > 0 && earlier.length === answered.length)
      throw new AppError("switched-off", `every agent of ${cluster} that answers is of a release without extensions`, {
        hint: "Upgrade them, or make a new token.",
      });
    throw new AppError("row-absent", `${cluster} has no token ${id.slice(0, 16)}`, {
      hint: "`patina token list` shows its tokens. A revoked one cannot be extended.",
    });
  }
  const pair = certificateFor(fleet, cluster, process.env);
  const at = Math.floor(systemNow().wallMs);
  const body = {
    expires_in_seconds: seconds,
    ...(pair && { signed: signGrant(pair, extensionOf(id, at + seconds * 1000), at) }),
  };
  const extended = await new PatinaClient(able.api).call(API.extendToken, { path: { id }, body });
  if (earlier.length > 0) {
    const more = earlier.length > NAMED_MAX ? ` and ${earlier.length - NAMED_MAX} more` : "";
    note(
      `The token keeps its former end at these agents until they are upgraded: ${earlier.slice(0, NAMED_MAX).join(", ")}${more}.`,
    );
  }
  return extended;
}

/**
 * Handles the tokens that were issued with a credential that `patina revoke` is about to revoke. Revoking a certificate
 * or token normally also revokes every token that it created. For example, revoking a former colleague's certificate
 * would revoke the token that they made for CI. This file lists those tokens for the plan, and lets the operator keep
 * some of them by becoming their issuer.
 *
 * Join tokens are not revoked themselves, but lose any extension of their lifetime that the credential granted.
 */
import { X509Certificate } from "node:crypto";
import { PatinaClient } from "@patina/api/client";
import { AppError, printable } from "@patina/base";
import { type Answer, API, type Arguments } from "@patina/contract";
import { clusterFlag } from "@patina/health";
import { agentsOfCluster, certificateFor, findAgent, type Fleet, mapLimited } from "@patina/operator";
import { certificateId, extensionOf, signGrant, takeoverOf, tokenId } from "@patina/security";
import { systemNow } from "@patina/system";

type IssuedToken = Answer<typeof API.listTokens>["tokens"][number];
export type Kept = NonNullable<Arguments<typeof API.revoke>["body"]["keep"]>;

export interface KeepFlags {
  readonly keepIssued?: boolean;
  /** The ids of the tokens to keep, separated by commas. */
  readonly keep?: string;
}

/**
 * Returns the valid tokens that would be revoked together with these credentials, and the join tokens that would lose
 * an extension of their lifetime. Changes nothing.
 */
export async function tokensRevokedWith(fleet: Fleet, cluster: string, ids: readonly string[]): Promise<IssuedToken[]> {
  const client = await findAgent(agentsOfCluster(fleet, cluster), cluster);
  const { tokens, join_tokens: joins = [] } = await client.call(API.listTokens);
  // A token with a `problem` is already being rejected.
  return [...tokens, ...joins].filter(
    ({ issuers = [], problem }) => problem === undefined && issuers.some((id) => ids.includes(id)),
  );
}

/**
 * Returns the tokens that the flags ask to keep. Throws `bad-request` for an id that is not in `issued`, because a typo
 * would otherwise revoke the token that the operator meant to keep.
 */
export function chosenToKeep(issued: readonly IssuedToken[], { keepIssued, keep }: KeepFlags): IssuedToken[] {
  const ids = keep?.split(",").map((id) => id.trim()) ?? [];
  const unknown = ids.find((id) => !issued.some((it) => it.id === id));
  if (unknown === undefined) return issued.filter(({ id }) => keepIssued === true || ids.includes(id));
  throw new AppError(
    "bad-request",
    `--keep ${unknown.slice(0, 16)}: this is not one of the affected tokens, so nothing was revoked`,
    {
      hint: `The affected tokens are: ${issued.map(({ id }) => id).join(", ") || "none"}.`,
    },
  );
}

/** Returns one line of the plan for each token, which says whether it is kept. */
export function issuedLines(issued: readonly IssuedToken[], kept: readonly IssuedToken[]): string[] {
  return issued.map((token) => {
    const { id, right, name } = token;
    const what = right === "join" ? `the extension of join token ${id}` : `token ${id} (${right}) ${name}`;
    return printable(`${kept.includes(token) ? "keep" : "revoke"} ${what}`.trimEnd());
  });
}

/**
 * Makes the current operator the issuer of the kept tokens. Join tokens are extended again in the operator's name. For
 * the other tokens, the function returns the `keep` list to send with the revocations of `ids`. Throws `bad-request` if
 * the operator's own certificate is being revoked.
 */
export async function takeOverTokens(
  fleet: Fleet,
  cluster: string,
  ids: readonly string[],
  kept: readonly IssuedToken[],
): Promise<Kept> {
  const operatorKeys = certificateFor(fleet, cluster, process.env);
  if (kept.length > 0 && operatorKeys !== undefined) refuseSelfRevocation(operatorKeys.certificate, ids);
  const { wallMs } = systemNow();
  const joinTokens = kept.filter(({ right }) => right === "join");
  for (const { id, expires } of joinTokens) {
    const remainingSeconds = Math.ceil((Date.parse(expires) - wallMs) / 1000);
    await extendToken(fleet, cluster, id, remainingSeconds + 1);
  }
  const apiTokens = kept.filter(({ right }) => right !== "join");
  return apiTokens.map(({ id, right, expires, fingerprint }): Kept[number] => {
    // An administrator's (`operate`) token is signed by its issuer, so the new issuer signs it again if they have a
    // certificate. The signature covers the token's fingerprint, so that the old issuer cannot swap in another secret.
    if (right !== "operate" || operatorKeys === undefined) return { id };
    if (fingerprint === undefined)
      throw new AppError("switched-off", `an agent of ${cluster} runs a release that cannot keep the token ${id}`, {
        hint: "Upgrade the cluster first.",
      });
    const expiresMs = Date.parse(expires);
    const signature = signGrant(operatorKeys, takeoverOf(id, fingerprint, expiresMs), wallMs);
    return { id, signed: { ...signature, expires_ms: expiresMs } };
  });
}

function refuseSelfRevocation(operatorCertificate: string, revokedIds: readonly string[]): void {
  const { serialNumber } = new X509Certificate(operatorCertificate);
  if (!revokedIds.includes(certificateId(serialNumber))) return;
  throw new AppError("bad-request", "you cannot keep tokens while revoking the certificate that you are using", {
    hint: "Run the command as another operator.",
  });
}

/** Returns the plan that is shown before a token is revoked. */
export async function tokenPlan(
  fleet: Fleet,
  cluster: string,
  id: string,
  { keepIssued }: KeepFlags,
): Promise<string[]> {
  const issued = await tokensRevokedWith(fleet, cluster, [tokenId(id)]);
  return [`revoke token ${id} in ${cluster} permanently`, ...issuedLines(issued, keepIssued === true ? issued : [])];
}

const TIMEOUT_MS = 3000;

/**
 * Extends an API token or a join token without changing its secret. An operator who authenticates with a certificate
 * also signs the extension, because agents that require a signature for a token ignore an unsigned extension of it.
 *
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

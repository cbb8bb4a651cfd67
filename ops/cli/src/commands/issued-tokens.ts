/** The tokens that would end with a credential, and how another operator keeps them. */
import { X509Certificate } from "node:crypto";
import { AppError, printable } from "@patina/base";
import { type Answer, API, type Arguments } from "@patina/contract";
import { agentsOfCluster, certificateFor, findAgent, type Fleet } from "@patina/operator";
import { certificateId, keepingOf, signGrant, tokenId } from "@patina/security";
import { systemNow } from "@patina/system";
import { extendToken } from "./token-extend.js";

export type IssuedToken = Answer<typeof API.listTokens>["tokens"][number];
export type Kept = NonNullable<Arguments<typeof API.revoke>["body"]["keep"]>;

export interface KeepFlags {
  readonly keepIssued?: boolean;
  /** Ids, with commas. */
  readonly keep?: string;
}

/** The valid tokens that a revocation of these credentials would end, and the join tokens whose extension it would. Changes nothing. */
export async function tokensEndingWith(fleet: Fleet, cluster: string, ids: readonly string[]): Promise<IssuedToken[]> {
  const client = await findAgent(agentsOfCluster(fleet, cluster), cluster);
  const { tokens, join_tokens: joins = [] } = await client.call(API.listTokens);
  return [...tokens, ...joins].filter(
    ({ issuers = [], problem }) => problem === undefined && issuers.some((id) => ids.includes(id)),
  );
}

/** Throws `bad-request` for an id that is not among them, since a typing mistake would end that token. */
export function chosenToKeep(issued: readonly IssuedToken[], { keepIssued, keep }: KeepFlags): IssuedToken[] {
  const ids = keep?.split(",").map((id) => id.trim()) ?? [];
  const unknown = ids.find((id) => !issued.some((it) => it.id === id));
  if (unknown === undefined) return issued.filter(({ id }) => keepIssued === true || ids.includes(id));
  throw new AppError("bad-request", `--keep ${unknown.slice(0, 16)}: no such token would end, so nothing was revoked`, {
    hint: `These would: ${issued.map(({ id }) => id).join(", ") || "none"}.`,
  });
}

/** One line for each token. */
export function issuedLines(issued: readonly IssuedToken[], kept: readonly IssuedToken[]): string[] {
  return issued.map((token) => {
    const { id, right, name } = token;
    const what = right === "join" ? `the extension of join token ${id}` : `token ${id} (${right}) ${name}`;
    return printable(`${kept.includes(token) ? "keep" : "end"} ${what}`.trimEnd());
  });
}

/**
 * Extends the join tokens again in the caller's name, and returns what the revocations of `ids` have to carry for the other tokens. Throws
 * `bad-request` if the caller is among those revoked.
 */
export async function takeOver(
  fleet: Fleet,
  cluster: string,
  ids: readonly string[],
  kept: readonly IssuedToken[],
): Promise<Kept> {
  const pair = certificateFor(fleet, cluster, process.env);
  if (
    kept.length > 0 &&
    pair !== undefined &&
    ids.includes(certificateId(new X509Certificate(pair.certificate).serialNumber))
  ) {
    throw new AppError("bad-request", "a certificate cannot keep tokens through its own revocation", {
      hint: "Run the command as another operator.",
    });
  }
  const { wallMs } = systemNow();
  for (const { id, expires } of kept.filter(({ right }) => right === "join"))
    await extendToken(fleet, cluster, id, Math.ceil((Date.parse(expires) - wallMs) / 1000) + 1);
  return kept.flatMap(({ id, right, expires, fingerprint }): Kept => {
    if (right === "join") return [];
    if (right !== "operate" || pair === undefined) return [{ id }];
    if (fingerprint === undefined)
      throw new AppError("switched-off", `an agent of ${cluster} is of a release that cannot keep the token ${id}`, {
        hint: "Upgrade the cluster first.",
      });
    const endMs = Date.parse(expires);
    return [{ id, signed: { ...signGrant(pair, keepingOf(id, fingerprint, endMs), wallMs), expires_ms: endMs } }];
  });
}

/** What the revocation of a token does. */
export async function tokenPlan(
  fleet: Fleet,
  cluster: string,
  id: string,
  { keepIssued }: KeepFlags,
): Promise<string[]> {
  const issued = await tokensEndingWith(fleet, cluster, [tokenId(id)]);
  return [`revoke token ${id} in ${cluster} for good`, ...issuedLines(issued, keepIssued === true ? issued : [])];
}

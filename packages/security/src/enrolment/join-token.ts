/**
 * The token with which hosts enrol. The operator's authority signs it, so no agent can make one. It carries that authority's
 * public key, by which a host recognizes a signer before it sends the token.
 */
import type { KeyObject } from "node:crypto";
import { AppError } from "@patina/base";
import { z } from "zod";
import type { Authority } from "../certificates/authority.js";
import { isNetwork } from "./host-names.js";
import { readWithKey, signWithKey } from "./self-signed.js";

const PREFIX = "patina_join_";
const FORM = new RegExp(`^${PREFIX}([0-9a-f]{16})_(\\S+)$`);
const TYPE = "patina-join";
/** The last moment that a `Date` can show. */
const DATE_MS_MAX = 8.64e15;

/** Strict, so that a limit which a later release adds is never ignored. */
const grant = z.strictObject({
  id: z.string().regex(/^[0-9a-f]{16}$/),
  /** It becomes a part of paths on the host. */
  region: z.string().regex(/^[a-z0-9][a-z0-9-]{0,62}$/),
  /** Unix ms. */
  expiresMs: z.number().min(0).max(DATE_MS_MAX),
  /** Hosts must be in one of these. Empty for any. */
  networks: z.array(z.string().refine(isNetwork)),
});

export type JoinGrant = z.infer<typeof grant>;

export interface JoinToken extends JoinGrant {
  /** Of the authority that has signed it. */
  readonly authorityKey: KeyObject;
}

export async function signJoinToken({ cluster, key }: Authority, granted: Omit<JoinGrant, "region">): Promise<string> {
  return `${PREFIX}${granted.id}_${await signWithKey(TYPE, { ...granted, region: cluster }, key)}`;
}

/** Undefined for any other text than a join token. Checks no signature. */
export function idInJoinToken(text: string): string | undefined {
  return FORM.exec(text)?.[1];
}

/** Says nothing about whose authority has signed it. Throws `join-token-refused`. */
export async function readJoinToken(text: string): Promise<JoinToken> {
  const [, id, signed = ""] = FORM.exec(text) ?? [];
  const read = await readWithKey(TYPE, grant, signed);
  if (read !== undefined && read.claims.id === id) return { ...read.claims, authorityKey: read.publicKey };
  const why = text.startsWith(PREFIX) ? "the join token is incomplete or was changed" : "this is no join token";
  throw new AppError("join-token-refused", why, {
    hint: `Use the whole line that \`patina fleet token --region REGION\` prints. It begins with ${PREFIX}.`,
  });
}

/** Throws `join-token-refused`. */
export function refuseExpired({ id, region, expiresMs }: JoinGrant, nowMs: number): void {
  if (nowMs < expiresMs) return;
  throw new AppError("join-token-refused", `the join token ${id} has expired at ${new Date(expiresMs).toISOString()}`, {
    hint: `Run \`patina token extend ${id} --region ${region}\`, or make another: patina fleet token --region ${region}`,
  });
}

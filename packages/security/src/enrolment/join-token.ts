/**
 * Creates and reads join tokens, which allow new hosts to enrol in a region. A token is signed by the operator's
 * certificate authority (CA), so no agent can create one. It also contains the CA's public key. A host uses that key to
 * authenticate the signer (the worker that will issue its certificate) before it sends the token.
 */
import type { KeyObject } from "node:crypto";
import { AppError } from "@patina/base";
import { isNetwork } from "@patina/endpoints";
import { z } from "zod";
import type { Authority } from "../certificates/authority.ts";
import { verifyWithEmbeddedKey, signWithKey } from "./self-signed.ts";

const PREFIX = "patina_join_";
const FORM = new RegExp(`^${PREFIX}([0-9a-f]{16})_(\\S+)$`);
const TYPE = "patina-join";
/** The latest time that a `Date` can represent. */
const DATE_MS_MAX = 8.64e15;

/** The token's claims. Unknown fields are rejected, so that a restriction added by a later release is never ignored. */
const grant = z.strictObject({
  id: z.string().regex(/^[0-9a-f]{16}$/),
  /** The syntax is restricted, because the name becomes part of file paths on the host. */
  region: z.string().regex(/^[a-z0-9][a-z0-9-]{0,62}$/),
  /** When the token expires, in Unix milliseconds. */
  expiresMs: z.number().min(0).max(DATE_MS_MAX),
  /** The networks from which hosts may enrol. An empty list allows any network. */
  networks: z.array(z.string().refine(isNetwork)),
});

export type JoinGrant = z.infer<typeof grant>;

export interface JoinToken extends JoinGrant {
  /** The public key of the CA that signed the token. */
  readonly authorityKey: KeyObject;
}

export async function signJoinToken({ cluster, key }: Authority, granted: Omit<JoinGrant, "region">): Promise<string> {
  return `${PREFIX}${granted.id}_${await signWithKey(TYPE, { ...granted, region: cluster }, key)}`;
}

/** Returns the token's id without checking its signature, or undefined if the text is not a join token. */
export function idInJoinToken(text: string): string | undefined {
  return FORM.exec(text)?.[1];
}

/**
 * Verifies a token against the key that it contains. The caller must still check that this key belongs to a trusted CA.
 * Throws `join-token-refused`.
 */
export async function readJoinToken(text: string): Promise<JoinToken> {
  const [, id, signed = ""] = FORM.exec(text) ?? [];
  const verified = await verifyWithEmbeddedKey(TYPE, grant, signed);
  if (verified !== undefined && verified.claims.id === id)
    return { ...verified.claims, authorityKey: verified.publicKey };
  const why = text.startsWith(PREFIX) ? "the join token is incomplete or was changed" : "this is not a join token";
  throw new AppError("join-token-refused", why, {
    hint: `Use the whole line that \`patina fleet token --region REGION\` prints. It begins with ${PREFIX}.`,
  });
}

/** Throws `join-token-refused`. */
export function assertJoinTokenNotExpired({ id, region, expiresMs }: JoinGrant, nowMs: number): void {
  if (nowMs < expiresMs) return;
  throw new AppError("join-token-refused", `the join token ${id} expired at ${new Date(expiresMs).toISOString()}`, {
    hint: `Run \`patina token extend ${id} --region ${region}\`, or make another: patina fleet token --region ${region}`,
  });
}

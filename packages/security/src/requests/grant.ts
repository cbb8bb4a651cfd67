/**
 * Creates and verifies grants, which are operators' signatures on API tokens. Tokens are stored in replicated rows that
 * any member can write, so only the signature proves that an operator approved a token. Grants must be verified
 * synchronously during a request, so they use Node's ECDSA functions directly instead of a JSON Web Signature.
 */
import { createPrivateKey, sign, verify, X509Certificate } from "node:crypto";
import { messageOf } from "@patina/base";
import type { KeyPair } from "../certificates/authority.ts";
import {
  type AuthoritiesOf,
  type CertificateOwner,
  judgeCertificate,
  ParsedCertificate,
} from "../certificates/judge.ts";

/** The properties of a token that the signature covers. */
export interface GrantedToken {
  readonly id: string;
  /** The SHA-256 of the token's secret text, in hex. */
  readonly hash: string;
  /** When the token expires, in Unix milliseconds. */
  readonly expiresMs: number;
}

export interface Grant {
  /** The operator's certificate as DER, and the signature, both in base64. */
  readonly certificate: string;
  readonly signature: string;
  /** When the grant was signed, in Unix milliseconds. */
  readonly at: number;
}

export function signGrant({ certificate, key }: KeyPair, token: GrantedToken, nowMs: number): Grant {
  const at = Math.floor(nowMs);
  const signature = sign("sha256", signedText(token, at), createPrivateKey(key)).toString("base64");
  return { certificate: new X509Certificate(certificate).raw.toString("base64"), signature, at };
}

/**
 * Verifies a grant, and returns the operator of `cluster` who signed it. The operator's certificate only has to have
 * been valid at the time of signing, but its CA must still be trusted and valid at `nowMs`.
 *
 * A revoked operator is returned too. Whether that revokes the token depends on whether someone has taken it over.
 */
export function verifyGrant(
  { certificate, signature, at }: Grant,
  token: GrantedToken,
  cluster: string,
  authoritiesOf: AuthoritiesOf,
  nowMs: number,
): CertificateOwner | { readonly refused: string } {
  try {
    const leaf = new X509Certificate(Buffer.from(certificate, "base64"));
    const purpose = { kind: "operator", cluster, signedMs: at } as const;
    const trust = { authoritiesOf, isRevoked: () => false };
    const verdict = judgeCertificate(new ParsedCertificate(leaf), purpose, trust, nowMs);
    if ("refused" in verdict) return { refused: verdict.refused };
    const isSigned = verify("sha256", signedText(token, at), leaf.publicKey, Buffer.from(signature, "base64"));
    return isSigned ? verdict.owner : { refused: "the signature is for another token" };
  } catch (thrown) {
    return { refused: `the signature is invalid: ${messageOf(thrown)}` };
  }
}

function signedText({ id, hash, expiresMs }: GrantedToken, at: number): Buffer {
  return Buffer.from(JSON.stringify(["patina-grant", id, hash, Math.floor(expiresMs), at]));
}

// Operators sign two other statements in the same format. Each has a text in `hash` that no real token's hash can
// equal, so its signature cannot pass for a token's approval.

/** What an operator signs to change the expiry of a token or join token. */
export function extensionOf(id: string, expiresMs: number): GrantedToken {
  return { id, hash: "extension", expiresMs };
}

/**
 * What an operator signs to take over a token that another operator issued. It includes the token's fingerprint, so
 * that the original issuer cannot substitute a different secret under the same id.
 */
export function takeoverOf(id: string, fingerprint: string, expiresMs: number): GrantedToken {
  return { id, hash: `keeping ${fingerprint}`, expiresMs };
}

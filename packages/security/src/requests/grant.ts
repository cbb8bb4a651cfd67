/**
 * An operator's signature under a token. Any member can write a token's row, so only this shows that an operator wanted the token. It is
 * checked within a request, without waiting, so it uses Node's synchronous ECDSA and no JWS.
 */
import { createPrivateKey, sign, verify, X509Certificate } from "node:crypto";
import { messageOf } from "@patina/base";
import type { KeyPair } from "../certificates/authority.js";
import { type AuthoritiesOf, type Certified, certifiedBy } from "./identity.js";

/** The token that an operator grants. */
export interface Granted {
  readonly id: string;
  /** The SHA-256 of its text, in hex. */
  readonly hash: string;
  /** Unix ms. */
  readonly expiresMs: number;
}

export interface Grant {
  /** The operator's certificate as DER, and the signature, both in base64. */
  readonly certificate: string;
  readonly signature: string;
  /** When it was signed; Unix ms. */
  readonly at: number;
}

export function signGrant({ certificate, key }: KeyPair, token: Granted, nowMs: number): Grant {
  const at = Math.floor(nowMs);
  const signature = sign("sha256", signedText(token, at), createPrivateKey(key)).toString("base64");
  return { certificate: new X509Certificate(certificate).raw.toString("base64"), signature, at };
}

/** The operator of `cluster` who signed. The token outlasts the expiry of that certificate, but not its authority. */
export function grantedBy(
  { certificate, signature, at }: Grant,
  token: Granted,
  cluster: string,
  authoritiesOf: AuthoritiesOf,
): Certified | { readonly refused: string } {
  try {
    const leaf = new X509Certificate(Buffer.from(certificate, "base64"));
    const signer = certifiedBy(leaf, authoritiesOf, at);
    if ("refused" in signer) return signer;
    if (signer.cluster !== cluster || signer.right !== "operate")
      return { refused: `${signer.name} is no operator of ${cluster}` };
    const isSigned = verify("sha256", signedText(token, at), leaf.publicKey, Buffer.from(signature, "base64"));
    return isSigned ? signer : { refused: "the signature is for another token" };
  } catch (thrown) {
    return { refused: `the signature is invalid: ${messageOf(thrown)}` };
  }
}

function signedText({ id, hash, expiresMs }: Granted, at: number): Buffer {
  return Buffer.from(JSON.stringify(["patina-grant", id, hash, Math.floor(expiresMs), at]));
}

/** What an operator signs to move the end of a token, or of a join token. No token has this hash. */
export function extensionOf(id: string, expiresMs: number): Granted {
  return { id, hash: "extension", expiresMs };
}

/** What an operator signs to take over a token. The fingerprint keeps its first signer from putting another text under that id. */
export function keepingOf(id: string, fingerprint: string, expiresMs: number): Granted {
  return { id, hash: `keeping ${fingerprint}`, expiresMs };
}

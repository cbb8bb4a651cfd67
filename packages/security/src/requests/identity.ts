/**
 * Signs and verifies the _identity header_, an `authorization` header with which an API caller proves that it owns a
 * certificate. Unlike a TLS client certificate, it works over any transport.
 *
 * The header is a JSON Web Signature (RFC 7515) with the certificate in `x5c`. It covers the target host and the time
 * (`at`), so the receiving agent cannot reuse it elsewhere. It is valid for any requests within a minute, and receivers
 * cache the result of verifying it.
 */
import { createPrivateKey, X509Certificate } from "node:crypto";
import { decodeProtectedHeader } from "jose/decode/protected_header";
import { CompactSign } from "jose/jws/compact/sign";
import { compactVerify } from "jose/jws/compact/verify";
import { messageOf } from "@patina/base";
import type { Credentials } from "../certificates/credentials.js";
import { leafOf, SCHEME } from "./signed-request.js";
import { type AuthoritiesOf, type CertificateOwner, verifyCertificate } from "./certificate-owner.js";

const ALGORITHM = "ES256";
const TYPE = "patina-identity";
const VALID_MS = 60_000;
const TOKEN_CHARS_MAX = 8192;

/**
 * Returns an `authorization` header for requests to `host`. Reuse it for only half of `VALID_MS`, because the receiver
 * checks its age by another clock. Agents also pass the target's `port`.
 */
export async function signIdentity(
  { certificate, key }: Pick<Credentials, "certificate" | "key">,
  host: string,
  nowMs: number,
  port?: number,
): Promise<string> {
  const leaf = new X509Certificate(certificate);
  const claims = { host: host.toLowerCase(), port, at: Math.floor(nowMs) };
  const token = await new CompactSign(new TextEncoder().encode(JSON.stringify(claims)))
    .setProtectedHeader({ alg: ALGORITHM, typ: TYPE, x5c: [leaf.raw.toString("base64")] })
    .sign(createPrivateKey(key));
  return SCHEME + token;
}

/** Whether the header is of the type that `signIdentity` creates. The signature is not verified. */
export function isIdentity(authorization: string): boolean {
  try {
    return decodeProtectedHeader(authorization.slice(SCHEME.length)).typ === TYPE;
  } catch {
    return false;
  }
}

/** The target that a signed header names. Clients, and agents of 0.4.0, do not include a port. */
export interface Addressee {
  readonly host: string;
  readonly port: number | undefined;
}

/** The port that a request to this URL goes to. */
export function portOfUrl({ port, protocol }: URL): number {
  if (port !== "") return Number(port);
  return protocol === "https:" || protocol === "wss:" ? 443 : 80;
}

type VerifiedIdentity = CertificateOwner & {
  /** The target that the header names. */
  readonly host: string;
  /** The result may be cached until this time, when either the header or the certificate expires. */
  readonly untilMs: number;
};

/**
 * Verifies a header from `signIdentity`: first its certificate, against the CAs that `authoritiesOf` supplies, and then
 * its signature, its target and its age.
 */
export async function verifyIdentity(
  authorization: string,
  isMeantForThisAgent: (addressee: Addressee, signer: CertificateOwner) => boolean,
  authoritiesOf: AuthoritiesOf,
  nowMs: number,
): Promise<VerifiedIdentity | { readonly refused: string }> {
  if (authorization.length > TOKEN_CHARS_MAX) return { refused: "its credential is too long" };
  const token = authorization.slice(SCHEME.length);
  try {
    const leaf = leafOf(token);
    const owner = verifyCertificate(leaf, authoritiesOf, nowMs);
    if ("refused" in owner) return owner;
    const { payload } = await compactVerify(token, leaf.publicKey, { algorithms: [ALGORITHM] });
    const { host, port, at: signedAtMs } = JSON.parse(new TextDecoder().decode(payload)) as Record<string, unknown>;
    const signedPort = typeof port === "number" ? port : undefined;
    if (typeof host !== "string" || !isMeantForThisAgent({ host, port: signedPort }, owner))
      return { refused: "its credential is for another host" };
    const isRecent = typeof signedAtMs === "number" && Math.abs(nowMs - signedAtMs) <= VALID_MS;
    if (!isRecent) {
      return { refused: `its credential was not made within ${VALID_MS / 1000} s of now: is a clock wrong?` };
    }
    return { ...owner, host, untilMs: Math.min(signedAtMs + VALID_MS, owner.expiresMs) };
  } catch (thrown) {
    return { refused: `its credential is invalid: ${messageOf(thrown)}` };
  }
}

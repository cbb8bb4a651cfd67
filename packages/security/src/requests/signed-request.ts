/**
 * Signs and verifies the HTTP requests that a member sends to another cluster, using the key of its certificate. A
 * region's publisher uses this to prove to the routers which region its data comes from. It works over plain HTTP and
 * through any proxy.
 *
 * The token is a JSON Web Signature (RFC 7515) with the certificate in `x5c`. It covers the method, the path, a digest
 * of the body and the time. A token can be replayed for a minute, but that is harmless: rows have timestamps, so older
 * ones lose, and other data is ordered by the time in the token.
 */
import { createHash, createPrivateKey, X509Certificate } from "node:crypto";
import { decodeProtectedHeader } from "jose/decode/protected_header";
import { CompactSign } from "jose/jws/compact/sign";
import { compactVerify } from "jose/jws/compact/verify";
import { messageOf, must, type NodeId } from "@patina/base";
import type { Credentials } from "../certificates/credentials.ts";
import { type CertificateTrust, judgeCertificate, ParsedCertificate, type Refusal } from "../certificates/judge.ts";

export interface SignedRequest {
  readonly method: string;
  /** The path, including the query string. */
  readonly path: string;
  readonly body: Uint8Array;
}

export type Verified =
  | {
      readonly region: string;
      readonly node: NodeId;
      /** When the request was signed, in Unix milliseconds by the sender's clock. */
      readonly atMs: number;
    }
  /** Why the request was rejected, as text for the sender's error message. */
  | { readonly refused: string; readonly reason?: Refusal["reason"] };

/** The scheme of the `authorization` header, for all credentials that are signed with a certificate's key. */
export const SCHEME = "Patina ";
const ALGORITHM = "ES256";
const TYPE = "patina-request";
/** How far the time in a token may be from our clock. */
const VALID_MS = 60_000;
/** A certificate takes about a kilobyte, so no valid token is longer than this. */
const TOKEN_CHARS_MAX = 8192;

/** Returns the `authorization` header of the request. */
export async function signRequest(
  { certificate, key }: Pick<Credentials, "certificate" | "key">,
  request: SignedRequest,
  nowMs: number,
): Promise<string> {
  const leaf = new X509Certificate(certificate);
  const token = await new CompactSign(new TextEncoder().encode(JSON.stringify(claimsOf(request, nowMs))))
    .setProtectedHeader({ alg: ALGORITHM, typ: TYPE, x5c: [leaf.raw.toString("base64")] })
    .sign(createPrivateKey(key));
  return SCHEME + token;
}

/**
 * A received request. If `body` is undefined, only the header is verified, so that an unauthenticated request can be
 * rejected before its body is read.
 */
export type ArrivedRequest = Omit<SignedRequest, "body"> & { readonly body: Uint8Array | undefined };

/** Verifies that a worker with an acceptable certificate has signed the request. */
export async function verifyRequest(
  authorization: string | undefined,
  request: ArrivedRequest,
  trust: CertificateTrust,
  nowMs: number,
): Promise<Verified> {
  if (authorization === undefined || !authorization.startsWith(SCHEME)) return { refused: "it has no credential" };
  if (authorization.length > TOKEN_CHARS_MAX) return { refused: "its credential is too long" };
  const token = authorization.slice(SCHEME.length);
  try {
    const leaf = leafOf(token);
    const verdict = judgeCertificate(new ParsedCertificate(leaf), { kind: "publisher" }, trust, nowMs);
    if ("refused" in verdict) return verdict;
    const { payload, protectedHeader } = await compactVerify(token, leaf.publicKey, { algorithms: [ALGORITHM] });
    if (protectedHeader.typ !== TYPE) return { refused: "its credential has another purpose" };
    const timeOrReason = checkClaims(JSON.parse(new TextDecoder().decode(payload)), request, nowMs);
    if (typeof timeOrReason !== "number") return { refused: timeOrReason };
    return { region: verdict.owner.cluster, node: must(verdict.owner.node, "a worker's node id"), atMs: timeOrReason };
  } catch (thrown) {
    return { refused: `its credential is invalid: ${messageOf(thrown)}` };
  }
}

interface Claims {
  readonly method: string;
  readonly path: string;
  /** The SHA-256 of the body, in base64url. */
  readonly body: string;
  /** When the request was signed, in Unix milliseconds. */
  readonly at: number;
}

function claimsOf({ method, path, body }: SignedRequest, nowMs: number): Claims {
  return { method, path, body: createHash("sha256").update(body).digest("base64url"), at: Math.floor(nowMs) };
}

/** Checks the signed claims against the request. Returns the time of signing, or the reason for rejecting the token. */
function checkClaims(signed: Partial<Claims>, request: ArrivedRequest, nowMs: number): number | string {
  const { method, path, body } = claimsOf({ ...request, body: request.body ?? new Uint8Array() }, nowMs);
  if (signed.method !== method || signed.path !== path) return "its credential is for another request";
  if (request.body !== undefined && signed.body !== body) return "its credential is for another body";
  const atMs = typeof signed.at === "number" ? signed.at : NaN;
  return ageProblemOf(atMs, nowMs) ?? atMs;
}

/** The certificate in a token. Throws if it has none. */
export function leafOf(token: string): X509Certificate {
  const [leaf] = decodeProtectedHeader(token).x5c ?? [];
  if (leaf === undefined) throw new Error("it has no certificate");
  return new X509Certificate(Buffer.from(leaf, "base64"));
}

/** Why a header that was signed at `atMs` is not valid now, or undefined if it is. */
export function ageProblemOf(atMs: number, nowMs: number): string | undefined {
  if (Math.abs(nowMs - atMs) <= VALID_MS) return undefined;
  return `its credential was not made within ${VALID_MS / 1000} s of now: is a clock wrong?`;
}

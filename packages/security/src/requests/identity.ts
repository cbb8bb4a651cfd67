/**
 * Signs and verifies the _identity header_, an `authorization` header with which an API caller proves that it owns a
 * certificate. Unlike a TLS client certificate, it works over any transport.
 *
 * The header is a JSON Web Signature (RFC 7515) with the certificate in `x5c`. It covers the target host and the time
 * (`at`), so the receiving agent cannot reuse it elsewhere. It is valid for any requests within a minute, and receivers
 * cache the result of verifying its signature.
 */
import { createPrivateKey, X509Certificate } from "node:crypto";
import { decodeProtectedHeader } from "jose/decode/protected_header";
import { CompactSign } from "jose/jws/compact/sign";
import { compactVerify } from "jose/jws/compact/verify";
import { messageOf } from "@patina/base";
import type { Credentials } from "../certificates/credentials.ts";
import { ParsedCertificate } from "../certificates/judge.ts";
import { leafOf, SCHEME } from "./signed-request.ts";

const ALGORITHM = "ES256";
const TYPE = "patina-identity";
const TOKEN_CHARS_MAX = 8192;

/**
 * Returns an `authorization` header for requests to `host`. Reuse it for only half a minute, because the receiver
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

/** The target that a signed header names. Clients do not include a port. */
export interface Addressee {
  readonly host: string;
  readonly port: number | undefined;
}

/** The port that a request to this URL goes to. */
export function portOfUrl({ port, protocol }: URL): number {
  if (port !== "") return Number(port);
  return protocol === "https:" || protocol === "wss:" ? 443 : 80;
}

/** What the holder of a certificate's key has signed. */
export interface SignedIdentity extends Addressee {
  readonly certificate: ParsedCertificate;
  /** When the header was signed, in Unix milliseconds by the sender's clock. */
  readonly atMs: number;
}

/**
 * Verifies only the signature of a header from `signIdentity`, so the result may be cached. For each request, the
 * receiver must still check the header's addressee and age, and judge its certificate.
 */
export async function readIdentity(authorization: string): Promise<SignedIdentity | { readonly refused: string }> {
  if (authorization.length > TOKEN_CHARS_MAX) return { refused: "its credential is too long" };
  const token = authorization.slice(SCHEME.length);
  try {
    const leaf = leafOf(token);
    const { payload } = await compactVerify(token, leaf.publicKey, { algorithms: [ALGORITHM] });
    const { host, port, at } = JSON.parse(new TextDecoder().decode(payload)) as Record<string, unknown>;
    if (typeof host !== "string" || typeof at !== "number") return { refused: "its credential lacks a host or a time" };
    return {
      certificate: new ParsedCertificate(leaf),
      host,
      port: typeof port === "number" ? port : undefined,
      atMs: at,
    };
  } catch (thrown) {
    return { refused: `its credential is invalid: ${messageOf(thrown)}` };
  }
}

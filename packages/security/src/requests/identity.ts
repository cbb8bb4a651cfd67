/**
 * Authenticates callers of the HTTP API by their certificates. Over HTTPS, a caller can present its certificate in the
 * TLS handshake. Over any transport, it can instead send an `authorization` header with a JSON Web Signature (RFC
 * 7515). The signature names the target host, so that the receiving agent cannot reuse it elsewhere. It is valid for a
 * minute, and receivers cache the result of verifying it.
 */
import { createPrivateKey, X509Certificate } from "node:crypto";
import { decodeProtectedHeader } from "jose/decode/protected_header";
import { CompactSign } from "jose/jws/compact/sign";
import { compactVerify } from "jose/jws/compact/verify";
import { messageOf, must, type NodeId } from "@patina/base";
import type { Credentials } from "../certificates/credentials.js";
import { clientNameOf, clientUri, isSignersAuthority, memberNameOf, memberUri } from "../certificates/member-name.js";
import { certificateId, hostId } from "./credential-ids.js";
import { leafOf, SCHEME, validityProblemOf } from "./signed-request.js";

/** The owner of a verified certificate: either a cluster member or an API client. */
export interface CertificateOwner {
  readonly name: string;
  /** A client's permission. Undefined for a member. */
  readonly right: string | undefined;
  readonly cluster: string;
  /** A member's node id. Undefined for a client. */
  readonly node: NodeId | undefined;
  /** The id by which this credential can be revoked. See `credential-ids.ts`. */
  readonly id: string;
  /** The fingerprint of the certificate authority (CA) that signed the certificate. */
  readonly authority: string;
  /** When the certificate becomes valid, in Unix milliseconds. */
  readonly validFromMs: number;
  /** When the certificate or its CA expires, whichever is earlier. */
  readonly expiresMs: number;
}

export type AuthoritiesOf = (cluster: string) => readonly X509Certificate[];

const ALGORITHM = "ES256";
const TYPE = "patina-identity";
const VALID_MS = 60_000;
const TOKEN_CHARS_MAX = 8192;

/** Returns the certificate's owner if it is valid and signed by a trusted CA, or else the reason for rejecting it. */
export function verifyCertificate(
  leaf: X509Certificate,
  authoritiesOf: AuthoritiesOf,
  nowMs: number,
): CertificateOwner | { readonly refused: string } {
  const member = memberNameOf(leaf);
  const client = clientNameOf(leaf);
  const cluster = member?.cluster ?? client?.cluster;
  if (cluster === undefined) return { refused: "its certificate names neither a member nor a client" };
  const issuer = authoritiesOf(cluster).find((each) => leaf.checkIssued(each) && leaf.verify(each.publicKey));
  if (issuer === undefined) return { refused: `its certificate is not signed by a known CA of ${cluster}` };
  // The key of the signers' CA is stored on the workers that enrol hosts, so it must grant no more than a worker has.
  if (isSignersAuthority(issuer) && member?.role !== "regional")
    return { refused: "its certificate is signed by the signers' CA, which is valid only for workers" };
  const [problem] = [leaf, issuer].flatMap((each) => validityProblemOf(each, nowMs) ?? []);
  if (problem !== undefined) return { refused: problem };
  const expiresMs = Math.min(Date.parse(leaf.validTo), Date.parse(issuer.validTo));
  const commonFields = {
    cluster,
    authority: issuer.fingerprint256,
    validFromMs: Date.parse(leaf.validFrom),
    expiresMs,
  };
  if (member !== undefined)
    return {
      ...commonFields,
      name: memberUri(member),
      right: undefined,
      node: member.node,
      id: hostId(cluster, member.node),
    };
  const { right, name } = must(client, "a client's name");
  return {
    ...commonFields,
    name: clientUri({ cluster, right, name }),
    right,
    node: undefined,
    id: certificateId(leaf.serialNumber),
  };
}

/**
 * Returns an `authorization` header that can be used for requests to `host` for half a minute. Members also pass
 * `port`.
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

/**
 * Verifies a header from `signIdentity`. `isOurs` decides whether its target is this agent. `untilMs` in the result
 * says until when the result may be cached, and `host` is the target that the header names.
 */
export async function verifyIdentity(
  authorization: string,
  isOurs: (addressee: Addressee, signer: CertificateOwner) => boolean,
  authoritiesOf: AuthoritiesOf,
  nowMs: number,
): Promise<(CertificateOwner & { readonly host: string; readonly untilMs: number }) | { readonly refused: string }> {
  if (authorization.length > TOKEN_CHARS_MAX) return { refused: "its credential is too long" };
  const token = authorization.slice(SCHEME.length);
  try {
    const leaf = leafOf(token);
    const owner = verifyCertificate(leaf, authoritiesOf, nowMs);
    if ("refused" in owner) return owner;
    const { payload } = await compactVerify(token, leaf.publicKey, { algorithms: [ALGORITHM] });
    const { host, port, at } = JSON.parse(new TextDecoder().decode(payload)) as Record<string, unknown>;
    if (typeof host !== "string" || !isOurs({ host, port: typeof port === "number" ? port : undefined }, owner))
      return { refused: "its credential is for another host" };
    if (typeof at !== "number" || !(Math.abs(nowMs - at) <= VALID_MS)) {
      return { refused: `its credential was not made within ${VALID_MS / 1000} s of now: is a clock wrong?` };
    }
    return { ...owner, host, untilMs: Math.min(at + VALID_MS, owner.expiresMs) };
  } catch (thrown) {
    return { refused: `its credential is invalid: ${messageOf(thrown)}` };
  }
}

/**
 * The HTTPS client with which a host enrols or renews its certificate at a _signer_, a worker that issues certificates.
 * A signer is recognised by its certificate, in which the operator's CA has marked it as a signer, and not by its host
 * name. Any name or TCP proxy may therefore lead to a signer, and an ordinary member cannot pose as one to collect join
 * tokens. No secret is sent before the certificate has been checked.
 */
import type { KeyObject, X509Certificate } from "node:crypto";
import { once } from "node:events";
import { type IncomingMessage, request } from "node:http";
import { connect, type TLSSocket } from "node:tls";
import { errorOf } from "@patina/api";
import { AppError, asAppError, messageOf, must } from "@patina/base";
import { formatAddress } from "@patina/endpoints";
import { canonicalHost, hostNamesOf, judgeCertificate, type KeyPair, ParsedCertificate } from "@patina/security";
import { forFirstRequest, systemNow } from "@patina/system";
import { signerUrls } from "./enrolled-files.ts";

/** The timeout of a whole call, after which the signer counts as unreachable. */
const TIMEOUT_MS = 15_000;
/** A larger response is treated like no response. The largest part of a response is the list of the fleet's hosts. */
const ANSWER_BYTES_MAX = 8 << 20;

export interface SignerCall {
  readonly url: string;
  readonly path: string;
  readonly region: string;
  /** The public keys of the operator's CAs. */
  readonly authorityKeys: readonly KeyObject[];
  readonly isRevoked: (id: string) => boolean;
  /** The caller's certificate, if it has one. */
  readonly identity?: KeyPair;
  /** Builds the request body. It receives this host's IP address on the connection to the signer. */
  readonly body?: (localAddress: string) => Promise<string>;
  readonly signal?: AbortSignal;
}

/**
 * Returns the signer's response. Throws the error that the signer returned, `signer-untrusted`, or `agent-unreachable`.
 */
export async function callSigner(call: SignerCall): Promise<unknown> {
  return exchange(call, (leaf) => assertSigner(leaf, call));
}

/**
 * Gets the signers' URLs from an ordinary member, which names them when it rejects the request. The member is not
 * authenticated, because the request contains no secret, and `callSigner` later verifies whoever responds at those
 * URLs. Returns an empty list if the member does not respond.
 */
export async function askForSigners(call: Omit<SignerCall, "body">): Promise<string[]> {
  const acceptAnyCertificate = (): void => undefined;
  try {
    await exchange(call, acceptAnyCertificate);
    return [];
  } catch (thrown) {
    const spaceSeparatedUrls = String(asAppError(thrown).details?.["signers"]);
    return signerUrls.safeParse(spaceSeparatedUrls.split(" ")).data ?? [];
  }
}

/** Connects, and sends the request only if `check` accepts the server's certificate. `check` rejects it by throwing. */
async function exchange(call: SignerCall, check: (leaf: X509Certificate) => void): Promise<unknown> {
  const { url, identity, signal } = call;
  const { hostname, port } = new URL(url);
  const socket = connect({
    host: canonicalHost(hostname) ?? hostname,
    port: port === "" ? 443 : Number(port),
    minVersion: "TLSv1.3",
    rejectUnauthorized: false, // `check` verifies the certificate instead.
    ...(identity === undefined ? {} : { cert: identity.certificate, key: identity.key }),
  });
  const abort = (): void => void socket.destroy(new Error(`no answer within ${TIMEOUT_MS / 1000} s`));
  const timer = setTimeout(abort, TIMEOUT_MS);
  signal?.addEventListener("abort", abort);
  try {
    socket.on("error", () => undefined); // Each step below notices a socket error itself.
    await once(socket, "secureConnect");
    const certificate = must(socket.getPeerX509Certificate(), "a TLS 1.3 server has a certificate");
    check(certificate);
    const [name = hostname] = hostNamesOf(certificate);
    const body = (await call.body?.(socket.localAddress ?? "")) ?? "";
    // The `Host` header uses a name from the certificate, because the agent rejects unknown names, such as a proxy's.
    return await post(socket, formatAddress(name, socket.remotePort ?? 0), call, body);
  } catch (cause) {
    if (cause instanceof AppError) throw cause;
    throw new AppError("agent-unreachable", `${url} does not answer: ${messageOf(cause)}`, {
      cause,
      hint: `Check that a signer of ${call.region} runs there, and that its API's port is open to this host.`,
    });
  } finally {
    clearTimeout(timer);
    signal?.removeEventListener("abort", abort);
    socket.destroy();
  }
}

/** Throws `signer-untrusted`, with a remedy, unless the certificate belongs to a valid signer of the region. */
function assertSigner(leaf: X509Certificate, { url, region, authorityKeys, isRevoked }: SignerCall): void {
  const purpose = { kind: "signer", cluster: region, authorityKeys } as const;
  const trust = { authoritiesOf: () => [], isRevoked };
  const verdict = judgeCertificate(new ParsedCertificate(leaf), purpose, trust, systemNow().wallMs);
  if (!("refused" in verdict)) return;
  const { reason, refused } = verdict;
  let hint = `Name a signer of ${region}: \`patina fleet list\` shows them.`;
  if (reason === "untrusted")
    hint = `Check the URL. After \`patina fleet rotate --region ${region}\`, join with a new token.`;
  if (reason === "expired" || reason === "not-yet-valid")
    hint = `Check this host's clock. The certificate is only valid from ${leaf.validFrom} to ${leaf.validTo}.`;
  // This detail makes an enrolling host retry, because a host that has just booted may not have set its clock yet.
  const retry = reason === "not-yet-valid" ? { details: { clock: "behind" } } : {};
  throw new AppError("signer-untrusted", `nothing was sent to ${url}, because ${refused}`, { hint, ...retry });
}

async function post(socket: TLSSocket, host: string, { url, path }: SignerCall, body: string): Promise<unknown> {
  if (socket.destroyed) throw new Error("it has closed the connection");
  const headers = { host, "content-type": "application/jose", "content-length": Buffer.byteLength(body) };
  const httpRequest = request({ createConnection: () => forFirstRequest(socket), method: "POST", path, headers });
  const [response] = (await once(httpRequest.on("error", () => undefined).end(body), "response")) as [IncomingMessage];
  const pieces: Buffer[] = [];
  let bytes = 0;
  for await (const piece of response as AsyncIterable<Buffer>) {
    bytes += piece.length;
    if (bytes > ANSWER_BYTES_MAX) throw new Error(`its answer has more than ${ANSWER_BYTES_MAX} bytes`);
    pieces.push(piece);
  }
  const document: unknown = JSON.parse(Buffer.concat(pieces).toString());
  if (response.statusCode === 200) return document;
  throw errorOf(document, `${url}${path} answered ${response.statusCode}`);
}

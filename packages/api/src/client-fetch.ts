/**
 * The replacements for `fetch` with which commands and agents call an agent's API. They trust the CAs of this process's
 * identity (`client-identity.ts`), and can add its credential to each request. They also support Unix sockets, and
 * agents that are reached through a tunnel instead of at their advertised URL.
 */
import type { ConnectionOptions, DetailedPeerCertificate, PeerCertificate, SecureContext } from "node:tls";
import { OPERATION_HEADER } from "@patina/contract";
import { Connections } from "./client-connections.js";
import { ownError } from "./client-errors.js";
import { currentIdentity, currentOperation } from "./client-identity.js";
import { type LightResponse, send, type OutgoingRequest } from "./client-request.js";
import { expectedNameAt, reachableUrlOf } from "./client-url-overrides.js";

export type Fetch = (url: string, init: RequestInit) => Promise<Response>;

/** Returns an `authorization` header that signs this one request, or undefined if there is no key to sign with. */
export type Sign = (request: {
  readonly method: string;
  readonly path: string;
  readonly body: Uint8Array;
}) => Promise<string | undefined>;

/** The TLS contexts and connection pools for one set of CAs. They are replaced when the CAs change. */
interface Trusted {
  readonly authorities: string;
  /** Two lazily created contexts: the first trusts only `authorities`, and the second also trusts the public CAs. */
  readonly contexts: SecureContext[];
  /**
   * One pool for each cluster and expected host name, because a server's certificate is checked only when a connection
   * opens.
   */
  readonly byCluster: Map<string, Connections>;
}

/** The most redirects that are followed. A further redirect is returned as the response, which the caller reports. */
const REDIRECTS_MAX = 5;

const plaintextPool = new Connections();
let trusted: Trusted | undefined;

/** Like `fetch`, but it trusts this process's CAs, never times out on an idle response, and follows no redirects. */
export async function trustingFetch(url: string, init: RequestInit): Promise<Response> {
  const { origin } = new URL(url);
  const api = reachableUrlOf(origin);
  const { method, headers, body: stream } = new Request(url, init);
  const isWhole = typeof init.body === "string" || init.body instanceof Uint8Array;
  const body = isWhole ? Buffer.from(init.body as string) : (stream ?? undefined);
  const sending = { method, headers: Object.fromEntries(headers), body, signal: init.signal ?? undefined };
  const socketPath = socketOf(api);
  if (socketPath !== undefined)
    return (
      await send(plaintextPool, url.replace(origin, "http://localhost"), { ...sending, socketPath })
    ).toResponse();
  return (await send(connectionsTo(api), api === origin ? url : url.replace(origin, api), sending)).toResponse();
}

/** Like `trustingFetch`, but also sends this process's credential. */
export async function authorizedFetch(url: string, init: RequestInit): Promise<Response> {
  const authorization = await currentIdentity()?.authorize(reachableUrlOf(new URL(url).origin));
  const headers = {
    ...Object.fromEntries(new Headers(init.headers)),
    ...(authorization === undefined ? {} : { authorization }),
  };
  return trustingFetch(url, { ...init, headers });
}

/**
 * Returns the `fetch` that `PatinaClient` uses for these agents. Each request is signed with `sign`, or else gets this
 * process's credential for the agent. Its responses are incomplete `Response` objects, so no other code may use it.
 */
export function identifiedFetch(urls: readonly string[], sign: Sign | undefined): Fetch {
  const apis = urls.map((url) => url.replace(/\/$/, ""));
  const prepare = async (url: string, method: string, body: Uint8Array | undefined) => {
    const advertisedUrl = apis.find((it) => url.startsWith(`${it}/`)) ?? "";
    const api = reachableUrlOf(advertisedUrl);
    const path = url.slice(advertisedUrl.length);
    const signed = await sign?.({ method, path, body: body ?? new Uint8Array() });
    const socketPath = socketOf(api);
    if (socketPath !== undefined)
      return { pool: plaintextPool, to: `http://localhost${path}`, authorization: signed, socketPath };
    const authorization = signed ?? (await currentIdentity()?.authorize(api));
    return { pool: connectionsTo(api), to: api + path, authorization, socketPath };
  };
  return async (url, init) => {
    const { method = "GET" } = init;
    const body = init.body as Uint8Array | undefined;
    // An unreadable credential is a local error, so it must not make the client fail over to another agent.
    const { pool, to, authorization, socketPath } = await prepare(url, method, body).catch((thrown: unknown) =>
      Promise.reject(ownError(thrown)),
    );
    // The operation's label lets the agent record all writes of one command as a single event.
    const operation = method === "GET" ? undefined : currentOperation();
    const headers = {
      ...(init.headers as Record<string, string>),
      ...(authorization === undefined ? {} : { authorization: authorization.trim() }),
      ...(operation === undefined ? {} : { [OPERATION_HEADER]: operation }),
    };
    const sending = { method, headers, body, signal: init.signal ?? undefined, socketPath };
    const answer: Pick<Response, "status" | "ok" | "text"> = await sendFollowing(pool, to, sending);
    return answer as Response; // The client library reads only the members that `LightResponse` has.
  };
}

function socketOf(api: string): string | undefined {
  return /^unix:(.+)/.exec(api)?.[1];
}

/**
 * Sends a request and follows redirects, which a proxy in front of the agents may return. As with `fetch`, the
 * credential is not sent to another origin. A redirect that would silently turn a write into a GET is not followed.
 */
async function sendFollowing(
  pool: Connections,
  url: string,
  sending: OutgoingRequest,
  redirectsLeft = REDIRECTS_MAX,
): Promise<LightResponse> {
  const answer = await send(pool, url, sending);
  const location = answer.headers.get("location");
  const redirects = sending.method === "GET" ? [301, 302, 303, 307, 308] : [307, 308];
  // A streamed body cannot be sent a second time. Redirects from a Unix socket are not followed either.
  const isRepeatable = sending.socketPath === undefined && (sending.body ?? new Uint8Array()) instanceof Uint8Array;
  if (redirectsLeft === 0 || location === null || !redirects.includes(answer.status) || !isRepeatable) return answer;
  if (!URL.canParse(location, url)) return answer;
  await answer.body.cancel();
  const { href, origin } = new URL(location, url);
  if (origin === new URL(url).origin) return sendFollowing(pool, href, sending, redirectsLeft - 1);
  const { authorization: _, ...headers } = sending.headers;
  return sendFollowing(connectionsTo(origin), href, { ...sending, headers }, redirectsLeft - 1);
}

/** Returns the connection pool for an agent's URL. Its connections are reused until the trusted CAs change. */
function connectionsTo(api: string): Connections {
  if (!api.startsWith("https:")) return plaintextPool;
  const identity = currentIdentity();
  const authorities = identity?.authorities() ?? trusted?.authorities ?? "";
  if (trusted?.authorities !== authorities) trusted = { authorities, contexts: [], byCluster: new Map() };
  const cluster = identity?.clusterOf?.(api);
  const expectedName = expectedNameAt(api);
  // The pool must keep these CAs, even if `trusted` is replaced later.
  const poolTrust = trusted;
  const poolKey = `${cluster} ${expectedName}`;
  const pool = poolTrust.byCluster.get(poolKey) ?? new Connections(() => trustFor(poolTrust, cluster, expectedName));
  poolTrust.byCluster.set(poolKey, pool);
  return pool;
}

/**
 * Yields the TLS settings to try, in order. Parsing the public CAs blocks the thread for 40 ms, so they are tried only
 * if the fleet's own CAs cannot verify the server.
 */
function* trustFor(
  { authorities, contexts }: Trusted,
  cluster: string | undefined,
  name: string | undefined,
): Generator<ConnectionOptions, void, void> {
  const tls = process.getBuiltinModule("node:tls");
  const checkServerIdentity = (host: string, certificate: PeerCertificate): Error | undefined => {
    // A cluster's credential must not be sent to a server of another cluster. If no cluster is expected, any is accepted.
    const certifiedClusters = clustersOf(certificate as DetailedPeerCertificate);
    const other = cluster === undefined ? undefined : certifiedClusters.find((it) => it !== cluster);
    if (other === undefined) return tls.checkServerIdentity(name ?? host, certificate);
    return new Error(`its certificate is from ${other}, so it gets no credential for ${cluster}`);
  };
  // This process has no CAs of its own, so Node's default CAs apply.
  if (authorities === "") return yield { checkServerIdentity };
  yield { checkServerIdentity, secureContext: (contexts[0] ??= tls.createSecureContext({ ca: authorities })) };
  contexts[1] ??= tls.createSecureContext({ ca: [...tls.rootCertificates, authorities] });
  return yield { checkServerIdentity, secureContext: contexts[1] };
}

/**
 * Returns the clusters that a certificate and its CAs name. A load balancer's certificate from an outside CA names
 * none.
 */
function clustersOf(certificate: DetailedPeerCertificate): string[] {
  const { subjectaltname = "", issuerCertificate: issuer } = certificate as Partial<DetailedPeerCertificate>;
  const named = [...subjectaltname.matchAll(/URI:"?patina:\/\/([^/,"]+)/g)].flatMap(([, name]) => name ?? []);
  return issuer === undefined || issuer === certificate ? named : [...named, ...clustersOf(issuer)];
}

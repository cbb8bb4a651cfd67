/** The `fetch` of this process's clients, which trusts its authorities. It is loaded on demand, because that takes longer than most commands. */
import type { Socket } from "node:net";
import type { DetailedPeerCertificate, PeerCertificate, SecureContext } from "node:tls";
import { OPERATION_HEADER } from "@patina/contract";
import type { buildConnector } from "undici";
import { ownError } from "./client-errors.js";
import { currentIdentity, currentOperation } from "./client-identity.js";
import { expectedNameAt, wayTo } from "./client-ways.js";

export type Fetch = (url: string, init: RequestInit) => Promise<Response>;

export type Sign = (request: {
  readonly method: string;
  readonly path: string;
  readonly body: Uint8Array;
}) => Promise<string | undefined>;

interface Loaded {
  readonly authorities: string | undefined;
  readonly context: Promise<SecureContext | undefined>;
  /** Each cluster and each expected name has connections of its own, since a server's certificate is checked only when one opens. */
  readonly byCluster: Map<string, Promise<Fetch>>;
}

let loaded: Loaded | undefined;
/** Connections that are still opening. They outlast an aborted request, since the next request may use them. */
const opening = new Set<Socket>();

/** For a program that has finished. Each connection to a silent agent would keep it running for up to ten seconds. */
export function dropOpeningConnections(): void {
  for (const socket of opening) socket.destroy(new Error("the program has finished"));
}

/** Like `fetch`, but it trusts this process's authorities, and waits through any silence. */
export async function trustingFetch(url: string, init: RequestInit): Promise<Response> {
  const { origin } = new URL(url);
  const way = wayTo(origin);
  return (await patientFetch(way))(way === origin ? url : url.replace(origin, way), init);
}

/** Also sends this process's credential. */
export async function authorizedFetch(url: string, init: RequestInit): Promise<Response> {
  const authorization = await currentIdentity()?.authorize(wayTo(new URL(url).origin));
  const headers = {
    ...Object.fromEntries(new Headers(init.headers)),
    ...(authorization === undefined ? {} : { authorization }),
  };
  return trustingFetch(url, { ...init, headers });
}

/** Sends requests for these agents with a signature, or else with this process's credential for the agent. */
export function identifiedFetch(urls: readonly string[], sign: Sign | undefined, isPatient: boolean): Fetch {
  const apis = urls.map((url) => url.replace(/\/$/, ""));
  let viaSocket: Promise<Fetch> | undefined;
  const prepare = async (url: string, { method = "GET", body }: RequestInit) => {
    const named = apis.find((it) => url.startsWith(`${it}/`)) ?? "";
    const [api, path] = [wayTo(named), url.slice(named.length)];
    const signed = await sign?.({ method, path, body: (body as Uint8Array | undefined) ?? new Uint8Array() });
    const socketPath = /^unix:(.+)/.exec(api)?.[1];
    if (socketPath !== undefined)
      return {
        way: await (viaSocket ??= fetchWith({ socketPath })),
        to: `http://localhost${path}`,
        authorization: signed,
      };
    const authorization = signed ?? (await currentIdentity()?.authorize(api));
    const isBuiltIn = !isPatient && !(api.startsWith("https:") && currentIdentity()?.authorities());
    return { way: isBuiltIn ? fetch : await patientFetch(api), to: api + path, authorization };
  };
  return async (url, init) => {
    // A credential that cannot be read is no fault of the agent.
    const { way, to, authorization } = await prepare(url, init).catch((thrown: unknown) =>
      Promise.reject(ownError(thrown)),
    );
    const operation = (init.method ?? "GET") === "GET" ? undefined : currentOperation();
    const headers = {
      ...(init.headers as object),
      ...(authorization === undefined ? {} : { authorization }),
      ...(operation === undefined ? {} : { [OPERATION_HEADER]: operation }),
    };
    return way(to, { ...init, headers });
  };
}

/** For the agent at `api`. Its connections stay open for the next requests, until the authorities change. */
async function patientFetch(api: string): Promise<Fetch> {
  const identity = api.startsWith("https:") ? currentIdentity() : undefined;
  const [authorities, cluster] = [identity?.authorities(), identity?.clusterOf?.(api)];
  if (loaded === undefined || (authorities !== undefined && loaded.authorities !== authorities))
    loaded = { authorities, context: contextOf(authorities), byCluster: new Map() };
  const { context, byCluster } = loaded;
  const name = expectedNameAt(api);
  const key = `${cluster} ${name}`;
  const found = byCluster.get(key) ?? secureFetch(context, cluster, name);
  byCluster.set(key, found);
  return found;
}

/** With `ca` instead, each connection would parse all public authorities again, which blocks the thread for 40 ms. */
async function contextOf(authorities: string | undefined): Promise<SecureContext | undefined> {
  if (authorities === undefined) return undefined;
  const tls = await import("node:tls");
  return tls.createSecureContext({ ca: [...tls.rootCertificates, authorities] });
}

async function secureFetch(context: Loaded["context"], cluster: string | undefined, name?: string): Promise<Fetch> {
  const [secureContext, tls] = await Promise.all([context, import("node:tls")]);
  const checkServerIdentity = (host: string, certificate: PeerCertificate): Error | undefined => {
    const other = clustersOf(certificate as DetailedPeerCertificate).find((named) => named !== (cluster ?? named));
    if (other === undefined) return tls.checkServerIdentity(name ?? host, certificate);
    return new Error(`its certificate is from ${other}, so it gets no credential for ${cluster}`);
  };
  return fetchWith({ checkServerIdentity, ...(secureContext && { secureContext }) });
}

/** The clusters that a certificate and its authorities name. A load balancer's certificate from elsewhere names none. */
function clustersOf(certificate: DetailedPeerCertificate): string[] {
  const { subjectaltname = "", issuerCertificate: issuer } = certificate as Partial<DetailedPeerCertificate>;
  const named = [...subjectaltname.matchAll(/URI:"?patina:\/\/([^/,"]+)/g)].flatMap(([, name]) => name ?? []);
  return issuer === undefined || issuer === certificate ? named : [...named, ...clustersOf(issuer)];
}

/** Allows long silences, as during a test restore or a quiet watch; the request's own deadline still applies. */
async function fetchWith(options: buildConnector.BuildOptions): Promise<Fetch> {
  const { Agent, buildConnector: build, fetch: fetchBy } = await import("undici");
  // The connector returns its socket, though its type does not say so.
  const open: (...args: Parameters<buildConnector.connector>) => unknown = build(options);
  const connect: buildConnector.connector = (to, done) => {
    const socket = open(to, (...outcome) => {
      opening.delete(socket);
      done(...outcome);
    }) as Socket;
    opening.add(socket);
  };
  const dispatcher = new Agent({ headersTimeout: 0, bodyTimeout: 0, connect });
  return async (url: string, init: object) => fetchBy(url, { ...init, dispatcher });
}

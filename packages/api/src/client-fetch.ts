/**
 * The replacements for `fetch` with which commands and agents call an agent's API. Each process has one identity, which
 * supplies the CAs to trust and the credential to send.
 *
 * Callers always use an agent's advertised URL, such as `https://iad-1:7101`. The request goes to its "reachable" URL,
 * which is normally the same, but can be a tunnel such as `https://localhost:9000`, or a socket (`unix:/PATH`).
 */
import { OPERATION_HEADER } from "@patina/contract";
import { wrapLocalError } from "./client-errors.ts";
import { currentIdentity, currentOperation } from "./client-identity.ts";
import { send } from "./client-request.ts";
import { reachableUrlOf } from "./client-url-overrides.ts";
import { connectionsTo, plaintextPool } from "./client-pools.ts";
import { sendFollowingRedirects } from "./client-redirects.ts";

export type Fetch = (url: string, init: RequestInit) => Promise<Response>;

/** Returns an `authorization` header that signs this one request, or undefined if there is no key to sign with. */
export type Sign = (request: {
  readonly method: string;
  readonly path: string;
  readonly body: Uint8Array;
}) => Promise<string | undefined>;

/** Like `fetch`, but it trusts this process's CAs, never times out on an idle response, and follows no redirects. */
export async function trustingFetch(url: string, init: RequestInit): Promise<Response> {
  const { origin } = new URL(url);
  const reachableUrl = reachableUrlOf(origin);
  const { method, headers, body: stream } = new Request(url, init);
  const isInMemory = typeof init.body === "string" || init.body instanceof Uint8Array;
  const body = isInMemory ? Buffer.from(init.body as string) : (stream ?? undefined);
  const request = { method, headers: Object.fromEntries(headers), body, signal: init.signal ?? undefined };
  const socketPath = unixSocketPath(reachableUrl);
  if (socketPath !== undefined) {
    const response = await send(plaintextPool, url.replace(origin, "http://localhost"), { ...request, socketPath });
    return response.toResponse();
  }
  const targetUrl = reachableUrl === origin ? url : url.replace(origin, reachableUrl);
  const response = await send(connectionsTo(reachableUrl), targetUrl, request);
  return response.toResponse();
}

/** Like `trustingFetch`, but also sends this process's credential. */
export async function authorizedFetch(url: string, init: RequestInit): Promise<Response> {
  const authorization = await currentIdentity()?.authorize(reachableUrlOf(new URL(url).origin));
  const headers = Object.fromEntries(new Headers(init.headers));
  if (authorization !== undefined) headers["authorization"] = authorization;
  return trustingFetch(url, { ...init, headers });
}

/**
 * Returns the `fetch` with which `PatinaClient` calls the agents at `urls`. Each request is signed with `sign`, or else
 * gets this process's credential. No other code may use this `fetch`, because its responses implement only the parts of
 * `Response` that `PatinaClient` reads.
 */
export function identifiedFetch(urls: readonly string[], sign: Sign | undefined, cluster?: string): Fetch {
  const advertisedUrls = urls.map((url) => url.replace(/\/$/, ""));

  const chooseTargetAndCredential = async (url: string, method: string, body: Uint8Array | undefined) => {
    // Split `url` into an advertised URL and a path. If no agent matches, `path` is the whole URL, and is used as is.
    const advertisedUrl = advertisedUrls.find((it) => url.startsWith(`${it}/`)) ?? "";
    const reachableUrl = reachableUrlOf(advertisedUrl);
    const path = url.slice(advertisedUrl.length);
    const signed = await sign?.({ method, path, body: body ?? new Uint8Array() });
    const socketPath = unixSocketPath(reachableUrl);
    // A request over a Unix socket uses neither TLS nor this process's credential.
    if (socketPath !== undefined)
      return { pool: plaintextPool, targetUrl: `http://localhost${path}`, authorization: signed, socketPath };
    // The pool and the credential are chosen without an `await` between them, so that both are for the same cluster.
    const pool = connectionsTo(reachableUrl, cluster);
    const authorization = signed ?? (await currentIdentity()?.authorize(reachableUrl, path));
    return { pool, targetUrl: reachableUrl + path, authorization, socketPath };
  };

  return async (url, init) => {
    const { method = "GET" } = init;
    const body = init.body as Uint8Array | undefined;
    // Reading the credential can fail. `wrapLocalError` marks the error as local, so the client tries no other agent.
    const { pool, targetUrl, authorization, socketPath } = await chooseTargetAndCredential(url, method, body).catch(
      (thrown: unknown) => Promise.reject(wrapLocalError(thrown)),
    );
    // All writes of one command carry the same operation label, so that the agent can record them as a single event.
    const operation = method === "GET" ? undefined : currentOperation();
    const headers = { ...(init.headers as Record<string, string>) };
    if (authorization !== undefined) headers["authorization"] = authorization.trim();
    if (operation !== undefined) headers[OPERATION_HEADER] = operation;
    const request = { method, headers, body, signal: init.signal ?? undefined, socketPath };
    const answer: Pick<Response, "status" | "ok" | "text"> = await sendFollowingRedirects(
      pool,
      targetUrl,
      request,
      cluster,
    );
    return answer as Response;
  };
}

function unixSocketPath(reachableUrl: string): string | undefined {
  return /^unix:(.+)/.exec(reachableUrl)?.[1];
}

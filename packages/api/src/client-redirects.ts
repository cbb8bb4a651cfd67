/**
 * Follows the redirects that a proxy in front of the agents may return to an API call. As with `fetch`, the credential
 * is not sent to another origin.
 */
import type { Connections } from "./client-connections.ts";
import { connectionsTo } from "./client-pools.ts";
import { type OutgoingRequest, send } from "./client-request.ts";
import type { LightResponse } from "./client-response.ts";

/** The most redirects that are followed. A further redirect is returned as the response, which the caller reports. */
const REDIRECTS_MAX = 5;

const GET_REDIRECTS = [301, 302, 303, 307, 308];
/** The other statuses would silently turn a write into a GET. */
const WRITE_REDIRECTS = [307, 308];

export async function sendFollowingRedirects(
  pool: Connections,
  url: string,
  request: OutgoingRequest,
  cluster: string | undefined,
  redirectsLeft = REDIRECTS_MAX,
): Promise<LightResponse> {
  const response = await send(pool, url, request);
  const location = response.headers.get("location");
  if (redirectsLeft === 0 || location === null) return response;
  if (!mayFollow(request, response.status) || !URL.canParse(location, url)) return response;
  await response.body.cancel();
  const { href, origin } = new URL(location, url);
  if (origin === new URL(url).origin) return sendFollowingRedirects(pool, href, request, cluster, redirectsLeft - 1);
  const { authorization: _, ...headers } = request.headers;
  return sendFollowingRedirects(
    connectionsTo(origin, cluster),
    href,
    { ...request, headers },
    cluster,
    redirectsLeft - 1,
  );
}

/** A streamed body cannot be sent a second time. Redirects from a Unix socket are not followed either. */
function mayFollow({ method, body, socketPath }: OutgoingRequest, status: number): boolean {
  const isStreamed = body !== undefined && !(body instanceof Uint8Array);
  if (isStreamed || socketPath !== undefined) return false;
  const redirects = method === "GET" ? GET_REDIRECTS : WRITE_REDIRECTS;
  return redirects.includes(status);
}

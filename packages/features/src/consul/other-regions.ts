/** A worker's catalog has only its own region. So it passes a registrar's reads about others on to a router. */
import { PatinaClient } from "@patina/api";
import { asAppError } from "@patina/base";
import type { RelayedAnswer } from "@patina/consul-protocol";
import { API } from "@patina/contract";
import { datacenterIn } from "./query.js";

/** After these times the client gets status 500. A blocking query takes up to ten minutes and a sixteenth. */
const ANSWER_WITHIN_MS = 5000;
const BLOCKING_WITHIN_MS = 650_000;
/** Clients ask for the datacenters before a local lookup, which must not wait long for silent routers. */
const DATACENTERS_WITHIN_MS = 1000;
const DATACENTERS = "/v1/catalog/datacenters";
const ADVICE = "For other regions, the routers must be of this release, and have the section [consul]";

/** Undefined for a read that the worker answers itself. */
export async function fromRouters(
  routers: readonly string[],
  own: string,
  request: string,
  signal: AbortSignal,
): Promise<RelayedAnswer | undefined> {
  const { pathname, searchParams } = new URL(request, "http://localhost");
  const dc = datacenterIn(searchParams) ?? own;
  const isFar = /^\/v1\/(catalog|health)\//.test(pathname) && dc !== own;
  if (routers.length === 0 || !(isFar || pathname === DATACENTERS)) return undefined;
  const farMs = searchParams.has("index") ? BLOCKING_WITHIN_MS : ANSWER_WITHIN_MS;
  const timeoutMs = isFar ? farMs : DATACENTERS_WITHIN_MS;
  searchParams.set("dc", dc); // A router of 0.4.0 ignores `datacenter`.
  const query = { request: `${pathname}?${searchParams.toString()}` };
  try {
    const answer = await new PatinaClient(routers).call(API.relayConsul, { query, signal, timeoutMs });
    if (pathname !== DATACENTERS) return answer;
    // Clients take the first one for their own.
    return { ...answer, body: JSON.stringify([...new Set([own, ...(JSON.parse(answer.body) as string[])])]) };
  } catch (thrown) {
    if (pathname === DATACENTERS) return undefined; // Only the own region can be read now.
    const body = `No path to datacenter: ${asAppError(thrown).message}. ${ADVICE}`;
    return { status: 500, headers: { "content-type": "text/plain; charset=utf-8" }, body };
  }
}

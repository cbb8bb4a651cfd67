/**
 * Forwards Consul requests about other regions from a worker to a router (a global index server). A worker's catalog
 * covers only its own region, so it cannot serve `?dc=OTHER` or list all datacenters itself.
 */
import { PatinaClient } from "@patina/api";
import { asAppError } from "@patina/base";
import type { RelayedAnswer } from "@patina/consul-protocol";
import { API } from "@patina/contract";
import { withoutOutputsInChecks } from "./documents.ts";
import { datacenterIn } from "./query.ts";

/** Timeouts after which the client gets status 500. A blocking query may take ten minutes plus a sixteenth. */
const ANSWER_WITHIN_MS = 5000;
const BLOCKING_WITHIN_MS = 650_000;
/** This timeout is short because clients list the datacenters before a local lookup, even while routers are down. */
const DATACENTERS_WITHIN_MS = 1000;
const DATACENTERS = "/v1/catalog/datacenters";
const ADVICE = "For other regions, the routers must be of this release, and have the section [consul]";

/**
 * `request` is a path with its query. Returns a router's response, or status 500 if forwarding a request about another
 * region fails. Returns undefined if the worker should respond from its own catalog.
 */
export async function forwardToRoutersIfNeeded(
  routers: readonly string[],
  ownRegion: string,
  request: string,
  signal: AbortSignal,
): Promise<RelayedAnswer | undefined> {
  const { pathname, searchParams } = new URL(request, "http://localhost");
  const dc = datacenterIn(searchParams) ?? ownRegion;
  const isOtherRegion = /^\/v1\/(catalog|health)\//.test(pathname) && dc !== ownRegion;
  if (routers.length === 0 || !(isOtherRegion || pathname === DATACENTERS)) return undefined;
  const otherRegionTimeoutMs = searchParams.has("index") ? BLOCKING_WITHIN_MS : ANSWER_WITHIN_MS;
  const timeoutMs = isOtherRegion ? otherRegionTimeoutMs : DATACENTERS_WITHIN_MS;
  try {
    const answer = await new PatinaClient(routers, { cluster: "global" }).call(API.relayConsul, {
      query: { request },
      signal,
      timeoutMs,
    });
    if (pathname !== DATACENTERS) return { ...answer, body: withoutOutputsInChecks(answer.body) };
    // Clients assume that the first datacenter in the list is their own.
    return { ...answer, body: JSON.stringify([...new Set([ownRegion, ...(JSON.parse(answer.body) as string[])])]) };
  } catch (thrown) {
    if (pathname === DATACENTERS) return undefined; // Without routers, the worker lists only its own region.
    const body = `No path to datacenter: ${asAppError(thrown).message}. ${ADVICE}`;
    return { status: 500, headers: { "content-type": "text/plain; charset=utf-8" }, body };
  }
}

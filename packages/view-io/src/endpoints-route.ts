/**
 * Serves `GET /v1/apps/:app/endpoints` from the agent's in-memory cache of apps (the view). The first request for a URL
 * goes through the web framework, and its response text is cached if the app exists. Until the app changes, later
 * requests take a direct route that bypasses the framework, and only fills in the current age.
 */
import type { IncomingMessage } from "node:http";
import { type DirectAnswer, type DirectRoute, serve } from "@patina/api";
import { API } from "@patina/contract";
import { type CallerList, callerList } from "@patina/placement";
import { monotonicMs } from "@patina/system";
import type { AppSnapshot } from "@patina/view";
import type { Hono } from "hono";
import { LRUCache } from "lru-cache";
import {
  completeResponse,
  haveOmissionsChanged,
  type ListContext,
  type PreparedResponse,
  prepareResponse,
} from "./endpoints-response.ts";
import { type ListQuery, parseListQuery } from "./list-question.ts";
import { PLACEMENT_STATUS } from "./resolve-options.ts";
import { snapshotWhenLoaded } from "./settled.ts";
import { addSharesRoute } from "./shares-route.ts";

export interface EndpointsOptions extends ListContext {
  readonly onAnswered?: (result: CallerList["result"]) => void;
}

/** The size limit of the response cache. */
const PREPARED_BYTES_MAX = 32 << 20;
/** The estimated overhead of one cache entry. It does not include the snapshot that the entry keeps in memory. */
const ENTRY_BYTES = 300;

/** Adds the route to the framework, and returns the direct route that serves cached responses. */
export function addEndpointsRoute(app: Hono, options: EndpointsOptions): DirectRoute {
  const { onAnswered } = options;
  const byUrl = new LRUCache<string, PreparedResponse>({
    maxSize: PREPARED_BYTES_MAX,
    sizeCalculation: ({ headBytes }, url) => headBytes + url.length + ENTRY_BYTES,
  });
  addSharesRoute(app, options);
  serve(app, API.getEndpoints, async (c) => {
    const { pathname, search, searchParams } = new URL(c.req.url);
    const query = parseListQuery(searchParams);
    const snapshot = await snapshotFor(options, c.req.param("app"), query);
    const prepared = prepareResponse(snapshot, query, options, monotonicMs());
    // Cache only the apps that exist. Otherwise, many lookups of unknown names could push real apps out of the cache.
    if (prepared.result === "found") byUrl.set(pathname + search, prepared);
    const answer = completeResponse(prepared, monotonicMs(), c.req.header("if-none-match"));
    onAnswered?.(answer.status === PLACEMENT_STATUS.unknown ? "unknown" : prepared.result);
    return toFrameworkResponse(answer);
  });
  // The direct route returns undefined to pass a request on to the framework.
  return (url, request) => {
    const prepared = byUrl.get(url);
    if (prepared === undefined) return undefined;
    const nowMs = monotonicMs();
    // The text is outdated if the app has changed, or if `?max_age` would now omit other machines than it did.
    if (!prepared.snapshot.touchAndCheckServable(nowMs) || haveOmissionsChanged(prepared, nowMs)) {
      byUrl.delete(url);
      return undefined;
    }
    const answer = completeResponse(prepared, nowMs, ifNoneMatch(request));
    // The cached list has become older than `max_age`. Pass the request to the framework, which builds a new list from
    // the regions that are still recent enough.
    if (answer.status === PLACEMENT_STATUS.unknown) return undefined;
    onAnswered?.(prepared.result);
    return answer;
  };
}

/**
 * Returns the app's snapshot once its data has arrived. It subscribes to other regions only if the query needs them.
 */
async function snapshotFor(
  { view, ownRegion, rules }: EndpointsOptions,
  app: string,
  { regions, tags }: ListQuery,
): Promise<AppSnapshot> {
  const wantsOnlyOwnRegion = regions?.every((region) => region === ownRegion) === true;
  if (wantsOnlyOwnRegion) {
    const local = await snapshotWhenLoaded(view, app, "own");
    const hasHealthyMachine = (): boolean =>
      callerList(local, { regions }, { rules }).regions.some((it) => it.passing > 0);
    const isFound = local.placement.result === "found";
    // A query with tags also needs the other regions if no local machine is healthy. Say that our machine with the tag
    // `primary` is unreachable, and fra has the new primary. From local data alone, the list would fall back to the
    // unreachable machine, and send the client to the former primary.
    if (isFound && (tags.length === 0 || hasHealthyMachine())) return local;
  }
  return snapshotWhenLoaded(view, app, "endpoints"); // Subscribes to the app's endpoints in all regions.
}

function toFrameworkResponse({ status, json, headers = [] }: DirectAnswer): Response {
  const headerPairs: [string, string][] = [["content-type", "application/json"]];
  // `headers` is a flat list in which names and values alternate.
  for (let i = 0; i < headers.length; i += 2) headerPairs.push([headers[i] ?? "", headers[i + 1] ?? ""]);
  return new Response(status === 304 ? null : json, { status, headers: headerPairs });
}

/** Returns the `If-None-Match` header. It avoids `request.headers`, which would take a tenth of the request's time. */
function ifNoneMatch({ rawHeaders }: IncomingMessage): string | undefined {
  for (let i = 0; i < rawHeaders.length; i += 2) {
    const name = rawHeaders[i] ?? "";
    if (name.length === "if-none-match".length && name.toLowerCase() === "if-none-match") return rawHeaders[i + 1];
  }
  return undefined;
}

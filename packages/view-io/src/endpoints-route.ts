/**
 * Serves `GET /v1/apps/:app/endpoints` from the agent's in-memory cache of apps (the view). The first request for a URL
 * goes through the web framework, and its response text is cached. Until the app changes, later requests take a direct
 * route that bypasses the framework, and only fills in the current age.
 */
import { createHash } from "node:crypto";
import type { IncomingMessage } from "node:http";
import { isDeepStrictEqual } from "node:util";
import { type DirectAnswer, type DirectRoute, serve } from "@patina/api";
import { API } from "@patina/contract";
import { type CallerList, callerList, type TooOld, type Viewpoint } from "@patina/placement";
import { monotonicMs } from "@patina/system";
import type { AppSnapshot, View } from "@patina/view";
import type { Hono } from "hono";
import { LRUCache } from "lru-cache";
import { type ListQuery, listQuery } from "./list-question.js";
import { PLACEMENT_STATUS } from "./resolve-options.js";
import { settled } from "./settled.js";
import { addSharesRoute } from "./shares-route.js";

export interface EndpointsParts extends Omit<Viewpoint, "places"> {
  /** Differs between agents, so that they choose different machines as the nearest. */
  readonly seed: string;
  readonly view: View;
  readonly onAnswered?: (result: CallerList["result"]) => void;
}

/** A cached response for one URL. */
interface Prepared {
  readonly snapshot: AppSnapshot;
  readonly app: string;
  readonly result: CallerList["result"];
  readonly query: ListQuery;
  /** What the list omits because it is older than `max_age`. */
  readonly tooOld: readonly TooOld[];
  /** The regions that count towards the list's age, or undefined for all. */
  readonly regions: readonly string[] | undefined;
  /** The regions whose late workers were omitted, and so do not count towards the age. */
  readonly withoutLate: readonly string[];
  /** The text up to the age, which comes last. */
  readonly head: string;
  readonly headBytes: number;
  readonly etag: string;
}

/** The size of the response cache, which drops the least recently used entries. */
const PREPARED_BYTES_MAX = 32 << 20;
/** An allowance for each entry's overhead. An entry also retains its key and, once outdated, its machines. */
const ENTRY_BYTES = 300;
const AGE_HEADER = "Patina-Age-Ms";

/** Adds the route to the framework, and returns the direct route that serves cached responses. */
export function addEndpointsRoute(app: Hono, parts: EndpointsParts): DirectRoute {
  const { onAnswered } = parts;
  const byUrl = new LRUCache<string, Prepared>({
    maxSize: PREPARED_BYTES_MAX,
    sizeCalculation: ({ headBytes }, url) => headBytes + url.length + ENTRY_BYTES,
  });
  addSharesRoute(app, parts);
  serve(app, API.getEndpoints, async (c) => {
    const { pathname, search, searchParams } = new URL(c.req.url);
    const query = listQuery(searchParams);
    const snapshot = await snapshotFor(parts, c.req.param("app"), query);
    const prepared = prepare(snapshot, query, parts);
    // Only existing apps are cached, because lookups of unknown names could otherwise displace them.
    if (prepared.result === "found") byUrl.set(pathname + search, prepared);
    const { status, json, headers = [] } = answerOf(prepared, monotonicMs(), c.req.header("if-none-match"));
    onAnswered?.(status === PLACEMENT_STATUS.unknown ? "unknown" : prepared.result);
    // `headers` is a flat list in which names and values alternate.
    const headerPairs = headers.flatMap((name, at): [string, string][] =>
      at % 2 === 0 ? [[name, headers[at + 1] ?? ""]] : [],
    );
    return new Response(status === 304 ? null : json, {
      status,
      headers: [["content-type", "application/json"], ...headerPairs],
    });
  });
  // The direct route returns undefined to pass a request on to the framework.
  return (url, request) => {
    const prepared = byUrl.get(url);
    if (prepared === undefined) return undefined;
    const nowMs = monotonicMs();
    if (!prepared.snapshot.isCurrent(nowMs) || leavesOutTooMuch(prepared, nowMs)) return void byUrl.delete(url);
    const answer = answerOf(prepared, nowMs, ifNoneMatch(request));
    // The list now exceeds `max_age`. Let the normal route rebuild it, because some regions may still be recent enough.
    if (answer.status === PLACEMENT_STATUS.unknown) return undefined;
    onAnswered?.(prepared.result);
    return answer;
  };
}

/**
 * A request for only the worker's own region normally needs no subscription to other regions. It does if the app is not
 * found here, or if it selects tags while no local machine is healthy, because the other regions then decide whether to
 * fail open.
 */
async function snapshotFor(
  { view, ownRegion, rules }: EndpointsParts,
  app: string,
  { regions, tags }: ListQuery,
): Promise<AppSnapshot> {
  const ownRegionSnapshot =
    regions?.every((region) => region === ownRegion) === true ? await settled(view, app, "own") : undefined;
  const hasHealthyMachine = (snapshot: AppSnapshot): boolean =>
    callerList(snapshot, {}, { rules }).regions.some(({ passing }) => passing > 0);
  return ownRegionSnapshot?.placement.result === "found" && (tags.length === 0 || hasHealthyMachine(ownRegionSnapshot))
    ? ownRegionSnapshot
    : settled(view, app, "endpoints");
}

function prepare(snapshot: AppSnapshot, query: ListQuery, { view, rules, ownRegion, seed }: EndpointsParts): Prepared {
  const tooOld = snapshot.tooOld(monotonicMs(), query.maxAgeMs, query.regions);
  const nearest = query.nearest === undefined ? undefined : { count: query.nearest, seed };
  const list = callerList(snapshot, { ...query, nearest, tooOld }, { rules, ownRegion, places: view.regions });
  const { app, result, complete, endpoints, missing } = list;
  const body = JSON.stringify({ app, result, complete, endpoints, ...(missing.length > 0 && { missing }) });
  // `join` creates a flat string, whereas a concatenation would keep its source strings in memory.
  const head = [body.slice(0, -1), ',"ageMs":'].join("");
  // The ETag is weak because the age varies. It ignores `missing`, so that equal lists have equal ETags at every agent.
  const hash = createHash("sha1")
    .update(JSON.stringify([complete, endpoints]))
    .digest("base64url");
  const texts = { head, headBytes: Buffer.byteLength(head), etag: `W/"${hash}"` };
  return { snapshot, app, result, query, tooOld, ...ageingOf(list, query, tooOld), ...texts };
}

/**
 * Chooses the regions that determine a list's age: those that contribute to it or, if it is empty or unknown, all that
 * were requested.
 */
function ageingOf(
  { endpoints, regions }: CallerList,
  query: ListQuery,
  tooOld: readonly TooOld[],
): Pick<Prepared, "regions" | "withoutLate"> {
  if (endpoints === undefined || endpoints.length === 0) return { regions: query.regions, withoutLate: [] };
  const withoutLate = tooOld.map(({ region }) => region);
  if (query.nearest !== undefined) return { regions: [...new Set(endpoints.map(({ region }) => region))], withoutLate };
  // An entry of `tooOld` without `workers` excludes its whole region.
  const isListed = (name: string): boolean => !tooOld.some((it) => it.region === name && it.workers === undefined);
  const listed = tooOld.length === 0 ? query.regions : regions.map(({ region }) => region).filter(isListed);
  return { regions: listed, withoutLate };
}

/** Whether what `max_age` excluded has changed. A briefly slow link recovers without any change to the app. */
function leavesOutTooMuch({ snapshot, query, tooOld }: Prepared, nowMs: number): boolean {
  return tooOld.length > 0 && !isDeepStrictEqual(tooOld, snapshot.tooOld(nowMs, query.maxAgeMs, query.regions));
}

function answerOf(
  { snapshot, app, result, query, regions, withoutLate, head, headBytes, etag }: Prepared,
  nowMs: number,
  clientEtags: string | undefined,
): DirectAnswer {
  const ageMs = snapshot.ageMs(nowMs, regions, withoutLate);
  const age = String(ageMs);
  if (ageMs > query.maxAgeMs && result !== "unknown") {
    const missing = [{ region: "(some)", reason: `the list is ${age} ms old, which is more than max_age` }];
    const json = JSON.stringify({ app, result: "unknown", complete: false, missing, ageMs });
    return { status: PLACEMENT_STATUS.unknown, json, bytes: Buffer.byteLength(json) };
  }
  const json = `${head}${age}}`;
  const bytes = headBytes + age.length + 1;
  if (result !== "found") return { status: PLACEMENT_STATUS[result], json, bytes };
  // The comparison ignores the `W/` prefix of a weak ETag.
  if (clientEtags?.includes(etag.slice(2)) === true || clientEtags === "*")
    return { status: 304, json: "", bytes: 0, headers: ["ETag", etag, AGE_HEADER, age] };
  return { status: 200, json, bytes, headers: ["ETag", etag] };
}

/** Reads the raw headers, because creating an object of them would take a tenth of the request's time. */
function ifNoneMatch({ rawHeaders }: IncomingMessage): string | undefined {
  for (let i = 0; i < rawHeaders.length; i += 2) {
    const name = rawHeaders[i] ?? "";
    if (name.length === 13 && name.toLowerCase() === "if-none-match") return rawHeaders[i + 1];
  }
  return undefined;
}

/**
 * Serves `GET /v1/apps/:app/endpoints` from the view. The first request for a URL goes through the framework and prepares its text. Later
 * ones are answered in front of it, with only the age filled in, until the app changes.
 */
import { createHash } from "node:crypto";
import type { IncomingMessage } from "node:http";
import { isDeepStrictEqual } from "node:util";
import { type DirectAnswer, type DirectRoute, serve } from "@patina/api";
import { API } from "@patina/contract";
import { type CallerList, callerList, type TooOld, type Viewpoint } from "@patina/placement";
import { monotonicMs } from "@patina/system";
import type { Seen, View } from "@patina/view";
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

interface Prepared {
  readonly seen: Seen;
  readonly app: string;
  readonly result: CallerList["result"];
  readonly query: ListQuery;
  /** What the list leaves out for its age. */
  readonly tooOld: readonly TooOld[];
  /** The regions whose age counts, and those of them whose late workers do not. */
  readonly regions: readonly string[] | undefined;
  readonly withoutLate: readonly string[];
  /** The text up to the age, which comes last. */
  readonly head: string;
  readonly headBytes: number;
  readonly etag: string;
}

/** Prepared texts. Those that were used longest ago are dropped, and prepared again. */
const PREPARED_BYTES_MAX = 32 << 20;
/** An entry also keeps its key, and an outdated one its machines. */
const ENTRY_BYTES = 300;
const AGE_HEADER = "Patina-Age-Ms";

/** Returns the direct route. */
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
    const seen = await seenFor(parts, c.req.param("app"), query);
    const prepared = prepare(seen, query, parts);
    // Any number of unknown names would otherwise displace the texts of apps.
    if (prepared.result === "found") byUrl.set(pathname + search, prepared);
    const { status, json, headers = [] } = answerOf(prepared, monotonicMs(), c.req.header("if-none-match"));
    onAnswered?.(status === PLACEMENT_STATUS.unknown ? "unknown" : prepared.result);
    const named = headers.flatMap((name, at): [string, string][] =>
      at % 2 === 0 ? [[name, headers[at + 1] ?? ""]] : [],
    );
    return new Response(status === 304 ? null : json, {
      status,
      headers: [["content-type", "application/json"], ...named],
    });
  });
  return (url, request) => {
    const prepared = byUrl.get(url);
    if (prepared === undefined) return undefined;
    const nowMs = monotonicMs();
    if (!prepared.seen.isCurrent(nowMs) || leavesOutTooMuch(prepared, nowMs)) return void byUrl.delete(url);
    const answer = answerOf(prepared, nowMs, ifNoneMatch(request));
    // The list has become too old, but some of its regions may still be young enough.
    if (answer.status === PLACEMENT_STATUS.unknown) return undefined;
    onAnswered?.(prepared.result);
    return answer;
  };
}

/** A question about the own region follows nothing far, unless only the other regions can tell whether the app exists, or a tag's last resort. */
async function seenFor(
  { view, ownRegion, rules }: EndpointsParts,
  app: string,
  { regions, tags }: ListQuery,
): Promise<Seen> {
  const own = regions?.every((region) => region === ownRegion) === true ? await settled(view, app, "own") : undefined;
  const passes = (seen: Seen): boolean => callerList(seen, {}, { rules }).regions.some(({ passing }) => passing > 0);
  return own?.placement.result === "found" && (tags.length === 0 || passes(own))
    ? own
    : settled(view, app, "endpoints");
}

function prepare(seen: Seen, query: ListQuery, { view, rules, ownRegion, seed }: EndpointsParts): Prepared {
  const tooOld = seen.tooOld(monotonicMs(), query.maxAgeMs, query.regions);
  const nearest = query.nearest === undefined ? undefined : { count: query.nearest, seed };
  const list = callerList(seen, { ...query, nearest, tooOld }, { rules, ownRegion, places: view.regions });
  const { app, result, complete, endpoints, missing } = list;
  const body = JSON.stringify({ app, result, complete, endpoints, ...(missing.length > 0 && { missing }) });
  // Joined, since a string that is made of parts keeps them all.
  const head = [body.slice(0, -1), ',"ageMs":'].join("");
  // Weak, since the age differs. Equal lists have equal tags at every agent, whatever the reasons for missing regions.
  const hash = createHash("sha1")
    .update(JSON.stringify([complete, endpoints]))
    .digest("base64url");
  const texts = { head, headBytes: Buffer.byteLength(head), etag: `W/"${hash}"` };
  return { seen, app, result, query, tooOld, ...ageingOf(list, query, tooOld), ...texts };
}

/** A list is as old as the parts that it is made of. A refusal states the age of all that was asked for. */
function ageingOf(
  { endpoints, regions }: CallerList,
  query: ListQuery,
  tooOld: readonly TooOld[],
): Pick<Prepared, "regions" | "withoutLate"> {
  if (endpoints === undefined || endpoints.length === 0) return { regions: query.regions, withoutLate: [] };
  const withoutLate = tooOld.map(({ region }) => region);
  if (query.nearest !== undefined) return { regions: [...new Set(endpoints.map(({ region }) => region))], withoutLate };
  const isListed = (name: string): boolean => !tooOld.some((it) => it.region === name && it.workers === undefined);
  const listed = tooOld.length === 0 ? query.regions : regions.map(({ region }) => region).filter(isListed);
  return { regions: listed, withoutLate };
}

/** A link that was slow for a moment becomes young again without any change of the app. */
function leavesOutTooMuch({ seen, query, tooOld }: Prepared, nowMs: number): boolean {
  return tooOld.length > 0 && !isDeepStrictEqual(tooOld, seen.tooOld(nowMs, query.maxAgeMs, query.regions));
}

function answerOf(
  { seen, app, result, query, regions, withoutLate, head, headBytes, etag }: Prepared,
  nowMs: number,
  known: string | undefined,
): DirectAnswer {
  const ageMs = seen.ageMs(nowMs, regions, withoutLate);
  const age = String(ageMs);
  if (ageMs > query.maxAgeMs && result !== "unknown") {
    const missing = [{ region: "(some)", reason: `the list is ${age} ms old, which is more than max_age` }];
    const json = JSON.stringify({ app, result: "unknown", complete: false, missing, ageMs });
    return { status: PLACEMENT_STATUS.unknown, json, bytes: Buffer.byteLength(json) };
  }
  const json = `${head}${age}}`;
  const bytes = headBytes + age.length + 1;
  if (result !== "found") return { status: PLACEMENT_STATUS[result], json, bytes };
  if (known?.includes(etag.slice(2)) === true || known === "*")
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

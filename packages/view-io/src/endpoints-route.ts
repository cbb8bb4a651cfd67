/**
 * Serves `GET /v1/apps/:app/endpoints` from the view. The first request for a URL goes through the framework and prepares its text. Later
 * ones are answered in front of it, with only the age filled in, until the app changes.
 */
import { createHash } from "node:crypto";
import type { IncomingMessage } from "node:http";
import { type DirectAnswer, type DirectRoute, serve } from "@patina/api";
import { API } from "@patina/contract";
import { endpointsToUse } from "@patina/endpoints";
import { monotonicMs } from "@patina/system";
import type { Seen, View } from "@patina/view";
import type { Hono } from "hono";
import { LRUCache } from "lru-cache";
import {
  type EndpointList,
  endpointList,
  type EndpointsQuery,
  endpointsQuery,
  type ListParts,
} from "./endpoint-list.js";
import { PLACEMENT_STATUS } from "./resolve-options.js";
import { settled } from "./settled.js";
import { addSharesRoute } from "./shares-route.js";

export interface EndpointsParts extends Omit<ListParts, "places"> {
  readonly view: View;
  readonly onAnswered?: (result: EndpointList["result"]) => void;
}

interface Prepared {
  readonly seen: Seen;
  readonly app: string;
  readonly result: EndpointList["result"];
  readonly maxAgeMs: number;
  readonly regions: readonly string[] | undefined;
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
  const { view, onAnswered } = parts;
  const byUrl = new LRUCache<string, Prepared>({
    maxSize: PREPARED_BYTES_MAX,
    sizeCalculation: ({ headBytes }, url) => headBytes + url.length + ENTRY_BYTES,
  });
  addSharesRoute(app, parts);
  serve(app, API.getEndpoints, async (c) => {
    const { pathname, search, searchParams } = new URL(c.req.url);
    const query = endpointsQuery(searchParams);
    const seen = await seenFor(parts, c.req.param("app"), query);
    const { list, regions } = listWithin(seen, query, { ...parts, places: view.regions });
    const prepared = prepare(seen, list, { ...query, regions });
    // Any number of unknown names would otherwise displace the texts of apps.
    if (list.result === "found") byUrl.set(pathname + search, prepared);
    const { status, json, headers = [] } = answerOf(prepared, monotonicMs(), c.req.header("if-none-match"));
    onAnswered?.(status === PLACEMENT_STATUS.unknown ? "unknown" : list.result);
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
    if (!prepared.seen.isCurrent(nowMs)) return void byUrl.delete(url);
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
  { regions, tags }: EndpointsQuery,
): Promise<Seen> {
  const own = regions?.every((region) => region === ownRegion) === true ? await settled(view, app, "own") : undefined;
  const passes = ({ placement }: Seen): boolean =>
    endpointsToUse(placement.regions, rules).some(({ health }) => health === "passing");
  return own?.placement.result === "found" && (tags.length === 0 || passes(own))
    ? own
    : settled(view, app, "endpoints");
}

/** Leaves out regions that are older than `max_age`, if another has a passing machine. `regions` are those whose age counts. */
function listWithin(
  seen: Seen,
  query: EndpointsQuery,
  parts: ListParts,
): { list: EndpointList } & Pick<Prepared, "regions"> {
  const [{ placement }, nowMs] = [seen, monotonicMs()];
  const wanted = query.regions ?? placement.regions.map(({ region }) => region);
  const old = wanted.filter((region) => seen.ageMs(nowMs, [region]) > query.maxAgeMs);
  if (old.length > 0) {
    const regions = placement.regions.map((it) => (old.includes(it.region) ? { ...it, instances: [] } : it));
    const unnamed = old.filter((region) => !placement.missing.some((it) => it.region === region));
    const missing = [
      ...placement.missing,
      ...unnamed.map((region) => ({ region, reason: "its machines are older than max_age" })),
    ];
    const list = endpointList({ ...placement, regions, missing, complete: false }, query, parts);
    if (list.endpoints?.some(({ health }) => health === "passing") === true)
      return { list, regions: wanted.filter((region) => !old.includes(region)) };
  }
  const list = endpointList(placement, query, parts);
  const listed = [...new Set(list.endpoints?.map(({ region }) => region))];
  return { list, regions: query.nearest !== undefined && listed.length > 0 ? listed : query.regions };
}

function prepare(seen: Seen, list: EndpointList, { maxAgeMs, regions }: EndpointsQuery): Prepared {
  // Joined, since a string that is made of parts keeps them all.
  const head = [JSON.stringify(list).slice(0, -1), ',"ageMs":'].join("");
  // Weak, since the age differs. Equal lists have equal tags at every agent, whatever the reasons for missing regions.
  const hash = createHash("sha1")
    .update(JSON.stringify([list.complete, list.endpoints]))
    .digest("base64url");
  return {
    seen,
    app: list.app,
    result: list.result,
    maxAgeMs,
    regions,
    head,
    headBytes: Buffer.byteLength(head),
    etag: `W/"${hash}"`,
  };
}

function answerOf(
  { seen, app, result, maxAgeMs, regions, head, headBytes, etag }: Prepared,
  nowMs: number,
  known: string | undefined,
): DirectAnswer {
  const ageMs = seen.ageMs(nowMs, regions);
  const age = String(ageMs);
  if (ageMs > maxAgeMs && result !== "unknown") {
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

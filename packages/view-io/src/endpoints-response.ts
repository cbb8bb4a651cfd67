/**
 * Builds the response of `GET /v1/apps/:app/endpoints`. Its last field, `ageMs`, says how far out of date the list may
 * be, and differs for each request. The response is therefore built in two steps:
 *
 * 1. `prepareResponse` selects the endpoints, and encodes the cacheable `head`: `{"app":"shop",…,"ageMs":`.
 * 2. `completeResponse` appends the current age and the closing brace.
 */
import { isDeepStrictEqual } from "node:util";
import type { DirectAnswer } from "@patina/api";
import { type CallerList, callerList, regionsInScope, type TooOld, type Viewpoint } from "@patina/placement";
import type { AppSnapshot, View } from "@patina/view";
import { type EncodedList, encodeList, matchesEtag } from "./encoded-list.ts";
import { type AgeScope, ageScopeOf } from "./list-age.ts";
import type { ListQuery } from "./list-question.ts";
import { PLACEMENT_STATUS } from "./resolve-options.ts";

export interface ListContext extends Omit<Viewpoint, "places"> {
  /** A value that differs between agents, so that they do not all choose the same machines as the nearest. */
  readonly seed: string;
  /** The agent's in-memory cache of apps. */
  readonly view: View;
}

/** A cached response for one URL. */
export interface PreparedResponse extends EncodedList {
  /** The state of the app from which the response was built. */
  readonly snapshot: AppSnapshot;
  readonly app: string;
  readonly result: CallerList["result"];
  readonly query: ListQuery;
  /** The regions and workers that the list omits, because their data is older than the request's `max_age`. */
  readonly tooOld: readonly TooOld[];
  /** The data from which `ageMs` is computed. Omitted regions and workers must not make the list look old. */
  readonly ageScope: AgeScope;
}

const AGE_HEADER = "Patina-Age-Ms";

export function prepareResponse(
  snapshot: AppSnapshot,
  asked: ListQuery,
  { view, rules, ownRegion, seed }: ListContext,
  nowMs: number,
): PreparedResponse {
  const viewpoint = { rules, ownRegion, places: view.regions };
  // Only the regions that the list may draw on count towards its age.
  const query = { ...asked, regions: regionsInScope(snapshot, asked, viewpoint) };
  // With `?max_age=5`, the list omits the regions and workers whose data is more than five seconds old.
  const tooOld = snapshot.tooOld(nowMs, query.maxAgeMs, query.regions);
  const nearest = query.nearest === undefined ? undefined : { count: query.nearest, seed };
  const list = callerList(snapshot, { ...asked, nearest, tooOld }, viewpoint);
  const encoded = encodeList(list);
  const ageScope = ageScopeOf(list, query, tooOld);
  return { snapshot, app: list.app, result: list.result, query, tooOld, ageScope, ...encoded };
}

/**
 * Whether `max_age` would now omit other regions or workers than the prepared response does. For example, fra was
 * omitted for lagging, and has since caught up. The app has not changed, but the response must be prepared again.
 */
export function haveOmissionsChanged({ snapshot, query, tooOld }: PreparedResponse, nowMs: number): boolean {
  return tooOld.length > 0 && !isDeepStrictEqual(tooOld, snapshot.tooOld(nowMs, query.maxAgeMs, query.regions));
}

/** Completes the response with the current age. `clientEtags` is the request's `If-None-Match` header. */
export function completeResponse(
  { snapshot, app, result, query, ageScope, head, headBytes, etag }: PreparedResponse,
  nowMs: number,
  clientEtags: string | undefined,
): DirectAnswer {
  const ageMs = snapshot.ageMs(nowMs, ageScope.regions, ageScope.withoutLate);
  if (ageMs > query.maxAgeMs && result !== "unknown") return tooOldResponse(app, ageMs);

  const age = String(ageMs);
  const json = `${head}${age}}`;
  const bytes = headBytes + age.length + "}".length;
  if (result !== "found") return { status: PLACEMENT_STATUS[result], json, bytes };
  if (matchesEtag(clientEtags, etag))
    return { status: 304, json: "", bytes: 0, headers: ["ETag", etag, AGE_HEADER, age] };
  return { status: 200, json, bytes, headers: ["ETag", etag] };
}

/** Returns the response `unknown`, for a list that is older than `max_age` even after the omissions. */
function tooOldResponse(app: string, ageMs: number): DirectAnswer {
  const missing = [{ region: "(some)", reason: `the list is ${ageMs} ms old, which is more than max_age` }];
  const json = JSON.stringify({ app, result: "unknown", complete: false, missing, ageMs });
  return { status: PLACEMENT_STATUS.unknown, json, bytes: Buffer.byteLength(json) };
}

/**
 * Builds the response of `GET /v1/apps/:app/endpoints` in two steps, so that the route can cache the costly one.
 * `prepareResponse` selects the endpoints, and encodes everything up to the last field: `{"app":"shop",…,"ageMs":`.
 * For each request, `completeResponse` appends the list's _age_, the most by which it can be out of date.
 *
 * With `?max_age=5`, the list omits the regions and workers whose data is more than five seconds old. If the list is
 * too old all the same, the result is `unknown`.
 */
import { createHash } from "node:crypto";
import { isDeepStrictEqual } from "node:util";
import type { DirectAnswer } from "@patina/api";
import { type CallerList, callerList, type TooOld, type Viewpoint } from "@patina/placement";
import type { AppSnapshot, View } from "@patina/view";
import { type AgeScope, ageScopeOf } from "./list-age.js";
import type { ListQuery } from "./list-question.js";
import { PLACEMENT_STATUS } from "./resolve-options.js";

export interface ListContext extends Omit<Viewpoint, "places"> {
  /** Differs between agents, so that they choose different machines as the nearest. */
  readonly seed: string;
  /** The agent's in-memory cache of apps. */
  readonly view: View;
}

/** A cached response for one URL. `AgeScope` says which regions and workers count towards its age. */
export interface PreparedResponse extends AgeScope {
  /** The state of the app from which the response was built. */
  readonly snapshot: AppSnapshot;
  readonly app: string;
  readonly result: CallerList["result"];
  readonly query: ListQuery;
  /** What the list omits because it is older than `max_age`. */
  readonly tooOld: readonly TooOld[];
  /** The text up to the age, which comes last. */
  readonly head: string;
  readonly headBytes: number;
  readonly etag: string;
}

const AGE_HEADER = "Patina-Age-Ms";

export function prepareResponse(
  snapshot: AppSnapshot,
  query: ListQuery,
  { view, rules, ownRegion, seed }: ListContext,
  nowMs: number,
): PreparedResponse {
  const tooOld = snapshot.tooOld(nowMs, query.maxAgeMs, query.regions);
  const nearest = query.nearest === undefined ? undefined : { count: query.nearest, seed };
  const list = callerList(snapshot, { ...query, nearest, tooOld }, { rules, ownRegion, places: view.regions });
  const { app, result, complete, endpoints, missing } = list;
  const body = JSON.stringify({ app, result, complete, endpoints, missing: missing.length > 0 ? missing : undefined });
  const withoutClosingBrace = body.slice(0, -1);
  // `join` creates a flat string, whereas a concatenation would keep its source strings in memory.
  const head = [withoutClosingBrace, ',"ageMs":'].join("");
  // The ETag is weak because the age varies. It ignores `missing`, so that equal lists have equal ETags at every agent.
  const hash = createHash("sha1")
    .update(JSON.stringify([complete, endpoints]))
    .digest("base64url");
  const texts = { head, headBytes: Buffer.byteLength(head), etag: `W/"${hash}"` };
  return { snapshot, app, result, query, tooOld, ...ageScopeOf(list, query, tooOld), ...texts };
}

/** Whether what `max_age` excluded has changed. A briefly slow link recovers without any change to the app. */
export function haveOmissionsChanged({ snapshot, query, tooOld }: PreparedResponse, nowMs: number): boolean {
  return tooOld.length > 0 && !isDeepStrictEqual(tooOld, snapshot.tooOld(nowMs, query.maxAgeMs, query.regions));
}

/** Completes the response with the current age. `clientEtags` is the request's `If-None-Match` header. */
export function completeResponse(
  { snapshot, app, result, query, regions, withoutLate, head, headBytes, etag }: PreparedResponse,
  nowMs: number,
  clientEtags: string | undefined,
): DirectAnswer {
  const ageMs = snapshot.ageMs(nowMs, regions, withoutLate); // Omitted regions and late workers do not count.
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

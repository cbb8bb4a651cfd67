/**
 * A fast path for the most common `/placement` request: a lookup without options, for an app with a healthy machine in
 * this region. It runs before the HTTP framework, and serves JSON text that is cached until the app changes. For any
 * other request it returns undefined, and the normal route takes over.
 */
import type { DirectAnswer, DirectRoute } from "@patina/api";
import { PLACEMENT_STATUS } from "@patina/view-io";
import { LRUCache } from "lru-cache";
import type { RegionAppStates } from "../machines/region-app-states.ts";
import type { PlacementFinder } from "./placement.ts";

/** The size of the cache. The least recently used responses are evicted first. */
const PREPARED_BYTES_MAX = 16 << 20;
/** The estimated overhead of one cache entry. */
const ENTRY_BYTES = 300;
/**
 * Matches app names that need no URL decoding. `near` can be ignored, because a response with one region is the same
 * wherever the client is, unless the app is local.
 */
const PLAIN_PLACEMENT_URL = /^\/v1\/apps\/(\w[\w.-]*)\/placement(?:\?near=([a-z][a-z0-9-]*))?$/;

interface PreparedAnswer extends DirectAnswer {
  /** For a local app, the only region that `near` may name. */
  readonly onlyNear: string | undefined;
}

export function directPlacement(finder: PlacementFinder, appStates: Pick<RegionAppStates, "onChanged">): DirectRoute {
  const byApp = new LRUCache<string, PreparedAnswer>({
    maxSize: PREPARED_BYTES_MAX,
    sizeCalculation: ({ bytes }) => bytes + ENTRY_BYTES,
  });
  appStates.onChanged((app) => (app === undefined ? byApp.clear() : byApp.delete(app)));
  const prepare = (app: string): PreparedAnswer | undefined => {
    const placement = finder.cacheablePlacement(app);
    if (placement === undefined) return undefined;
    const json = JSON.stringify(placement);
    const onlyNear = placement.local && placement.regions[0]?.region;
    const answer = { status: PLACEMENT_STATUS.found, json, bytes: Buffer.byteLength(json), onlyNear };
    byApp.set(app, answer);
    return answer;
  };
  return (url) => {
    const match = PLAIN_PLACEMENT_URL.exec(url);
    if (match?.[1] === undefined || !finder.mayReuseResponses) return undefined;
    const answer = byApp.get(match[1]) ?? prepare(match[1]);
    const near = match[2];
    return near === undefined || (answer?.onlyNear ?? near) === near ? answer : undefined;
  };
}

/** Answers the usual `/placement` request in front of the framework: for an app that runs in this region, from a text that is kept until the app changes. */
import type { DirectAnswer, DirectRoute } from "@patina/api";
import { PLACEMENT_STATUS } from "@patina/view-io";
import { LRUCache } from "lru-cache";
import type { RegionParts } from "../machines/region-parts.js";
import type { PlacementFinder } from "./placement.js";

/** Prepared texts. Those that were used longest ago are dropped, and prepared again. */
const PREPARED_BYTES_MAX = 16 << 20;
const ENTRY_BYTES = 300;
/** Names that need no decoding. An answer from one region is the same wherever the caller is. */
const PLAIN = /^\/v1\/apps\/(\w[\w.-]*)\/placement(?:\?near=[a-z][a-z0-9-]*)?$/;

export function directPlacement(finder: PlacementFinder, parts: Pick<RegionParts, "onChanged">): DirectRoute {
  const byApp = new LRUCache<string, DirectAnswer>({
    maxSize: PREPARED_BYTES_MAX,
    sizeCalculation: ({ bytes }) => bytes + ENTRY_BYTES,
  });
  parts.onChanged((app) => (app === undefined ? byApp.clear() : byApp.delete(app)));
  return (url) => {
    const app = PLAIN.exec(url)?.[1];
    if (app === undefined || !finder.isCurrent) return undefined;
    const kept = byApp.get(app);
    const placement = kept === undefined ? finder.lastingHere(app) : undefined;
    if (placement === undefined) return kept;
    const json = JSON.stringify(placement);
    const answer = { status: PLACEMENT_STATUS.found, json, bytes: Buffer.byteLength(json) };
    byApp.set(app, answer);
    return answer;
  };
}

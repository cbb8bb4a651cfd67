/**
 * Serves `GET /v1/apps/:app/placement`. A request with `max_age` that the view can answer leaves its text behind. Later requests for that URL
 * get it in front of the framework, with new ages, until the app changes.
 */
import { type DirectRoute, serve } from "@patina/api";
import { API } from "@patina/contract";
import { PLACEMENT_STATUS, resolveOptions } from "@patina/view-io";
import { monotonicMs } from "@patina/system";
import type { Recalled } from "@patina/view";
import type { Hono } from "hono";
import { LRUCache } from "lru-cache";
import { AgedText } from "./aged-text.js";
import type { Resolving } from "./resolving.js";

/** Prepared texts. Those that were used longest ago are dropped, and prepared again. */
const PREPARED_BYTES_MAX = 64 << 20;

interface Prepared {
  readonly agesAt: Recalled["agesAt"];
  readonly text: AgedText;
}

/** Returns the direct route. */
export function addPlacementRoute(app: Hono, resolving: Resolving): DirectRoute {
  const byUrl = new LRUCache<string, Prepared>({
    maxSize: PREPARED_BYTES_MAX,
    sizeCalculation: ({ text }, url) => text.bytes + url.length,
  });
  serve(app, API.getPlacement, async (c) => {
    const [name, options] = [c.req.param("app"), resolveOptions((it) => c.req.query(it))];
    const recalled = options.maxAgeMs === undefined ? undefined : resolving.router.resolver.recall(name, options);
    if (recalled === undefined) {
      const placement = await resolving.resolve(name, options);
      c.status(PLACEMENT_STATUS[placement.result]);
      return placement;
    }
    const { pathname, search } = new URL(c.req.url);
    byUrl.set(pathname + search, { agesAt: recalled.agesAt, text: new AgedText(recalled.placement) });
    resolving.count("found");
    return recalled.placement;
  });
  return (url) => {
    const prepared = byUrl.get(url);
    if (prepared === undefined) return undefined;
    const ages = prepared.agesAt(monotonicMs());
    if (ages === undefined) return void byUrl.delete(url);
    resolving.count("found");
    return { status: PLACEMENT_STATUS.found, ...prepared.text.at(ages) };
  };
}

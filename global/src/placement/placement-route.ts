/**
 * Serves `GET /v1/apps/:app/placement` on a router, which fetches an app's instances from the regions that run it.
 *
 * The JSON text of a complete response is cached by URL, and later requests for that URL take a fast path (the "direct
 * route") that bypasses the HTTP framework. There are two kinds of cache entry:
 *
 * - With `?max_age=`, the client accepts older data, so the regions are not asked. The response states the age of each
 *   region's data, and only those numbers are filled in anew.
 * - Without it, the regions are asked every time, and the text is reused if they report no change.
 */
import { type DirectAnswer, type DirectRoute, serve } from "@patina/api";
import { API } from "@patina/contract";
import type { Placement, ResolveOptions } from "@patina/placement";
import type { Resolved } from "@patina/router";
import { monotonicMs } from "@patina/system";
import type { AgentMetrics } from "@patina/telemetry";
import { parseResolveOptions, PLACEMENT_STATUS } from "@patina/view-io";
import type { Hono } from "hono";
import { LRUCache } from "lru-cache";
import { PlacementJsonTemplate } from "./aged-text.ts";
import type { RouterDriver } from "./router-driver.ts";

/** The size of the cache. The least recently used responses are evicted first. */
const PREPARED_BYTES_MAX = 64 << 20;
/** A `RevalidatedEntry` also holds the objects from which its text was made, which take about twice the text's size. */
const REVALIDATED_SIZE_FACTOR = 3;
/** The reports and closures of an entry, which outweigh the text of a small app. */
const ENTRY_OVERHEAD_BYTES = 1024;

/** A cached response that is served without asking the regions. */
interface MaxAgeEntry {
  readonly agesAt: NonNullable<Resolved["agesAt"]>;
  readonly text: PlacementJsonTemplate;
}

/** A cached response that is served only after the regions have confirmed that nothing has changed. */
interface RevalidatedEntry {
  readonly options: ResolveOptions;
  readonly resolved: Resolved;
  readonly answer: DirectAnswer;
}

type Send = (answer: DirectAnswer) => void;

/**
 * Adds the normal route, and returns the direct route. When the direct route asks the regions, it reports the request's
 * duration to `onAnswered`. `routerDriver` does the lookups, and counts their results in the metrics.
 */
export function addPlacementRoute(
  app: Hono,
  routerDriver: RouterDriver,
  onAnswered: AgentMetrics["onAnswered"],
): DirectRoute {
  const byUrl = new LRUCache<string, MaxAgeEntry | RevalidatedEntry>({
    maxSize: PREPARED_BYTES_MAX,
    sizeCalculation: (entry, url) => ENTRY_OVERHEAD_BYTES + url.length + entryBytes(entry),
  });

  // The normal route serves the first request for a URL, and fills the cache.
  serve(app, API.getPlacement, async (c) => {
    const name = c.req.param("app");
    const options = parseResolveOptions((it) => c.req.query(it));
    const { pathname, search } = new URL(c.req.url);
    const resolved = await routerDriver.resolve(name, options);
    const { placement, agesAt } = resolved;
    // A URL with `wait` refers to one particular write, so it will not be requested again.
    const canRevalidate = options.maxAgeMs === undefined && options.wait === undefined;
    if (agesAt !== undefined) byUrl.set(pathname + search, { agesAt, text: new PlacementJsonTemplate(placement) });
    else if (canRevalidate && isWorthKeeping(placement))
      byUrl.set(pathname + search, { options, resolved, answer: serialize(placement) });
    c.status(PLACEMENT_STATUS[placement.result]);
    return placement;
  });

  const revalidate = (url: string, { options, resolved: earlier, answer }: RevalidatedEntry, send: Send): void => {
    const beganMs = monotonicMs();
    const done = (resolved: Resolved): void => {
      const { placement } = resolved;
      // If nothing has changed, the resolver returns the earlier object itself.
      const sent = placement === earlier.placement ? answer : serialize(placement);
      if (!isWorthKeeping(placement)) byUrl.delete(url);
      else if (resolved !== earlier) byUrl.set(url, { options, resolved, answer: sent });
      onAnswered(API.getPlacement.at, sent.status, (monotonicMs() - beganMs) / 1000);
      send(sent);
    };
    routerDriver.resolveWithCallback(earlier.placement.app, options, done, earlier);
  };
  // The direct route returns a response, a function that sends one later, or undefined to use the normal route.
  return (url) => {
    const entry = byUrl.get(url);
    if (entry === undefined) return undefined;
    if (!isMaxAgeEntry(entry)) return (send: Send) => revalidate(url, entry, send);
    const ages = entry.agesAt(monotonicMs());
    if (ages === undefined) {
      byUrl.delete(url);
      return undefined;
    }
    routerDriver.recordLookupResult("found");
    return { status: PLACEMENT_STATUS.found, ...entry.text.renderWithAges(ages) };
  };
}

function isMaxAgeEntry(entry: MaxAgeEntry | RevalidatedEntry): entry is MaxAgeEntry {
  return "text" in entry;
}

function entryBytes(entry: MaxAgeEntry | RevalidatedEntry): number {
  return isMaxAgeEntry(entry) ? entry.text.bytes : entry.answer.bytes * REVALIDATED_SIZE_FACTOR;
}

/** Lookups of nonexistent apps must not evict the cached responses of real apps. */
function isWorthKeeping({ result, complete }: Placement): boolean {
  return result === "found" && complete;
}

function serialize(placement: Placement): DirectAnswer {
  const json = JSON.stringify(placement);
  return { status: PLACEMENT_STATUS[placement.result], json, bytes: Buffer.byteLength(json) };
}

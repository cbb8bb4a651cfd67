/**
 * Lets a client run one SQL query in several regions through a router. The scope selects all regions, one region, or
 * the regions of an app:
 *
 *   POST /v1/queries?scope=all | region:iad | app:web    &timeout=SECONDS
 *
 * The response has the usual format of `/v1/queries`, with the region as an extra first column. The final `eoq` (end of
 * query) line lists the regions that responded, and the reason for each one that did not.
 */
import { jsonBody, parseKeepingReals, problemOf, serve } from "@patina/api";
import { AppError } from "@patina/base";
import { API } from "@patina/contract";
import type { MemoryIndex, Router } from "@patina/router";
import { systemNow } from "@patina/system";
import type { Context, Hono } from "hono";
import { stream } from "hono/streaming";
import { fanOutQuery, type Target } from "./scatter.ts";

export interface QueryParts {
  /** The router's in-memory index, which lists the regions. */
  readonly memoryIndex: Pick<MemoryIndex, "regions">;
  /** `links` has the connections to the regions, and `source` knows which regions run an app. */
  readonly router: Pick<Router, "links" | "source">;
  readonly isOff: () => boolean;
}

const DEADLINE_MS = 10_000;
const DEADLINE_MS_MAX = 300_000;
/** A safety limit on the regions per query. Real fleets have fewer. */
const REGIONS_MAX = 256;
/** The most concurrent queries. Each one holds a stream to every selected region. */
const QUERIES_MAX = 64;

export function addQueryRoutes(app: Hono, parts: QueryParts): void {
  let runningQueries = 0;
  serve(app, API.query, async (c, next) => {
    const scope = c.req.query("scope");
    if (scope === undefined) return next().then(() => c.res); // A query on this agent's own tables.
    if (parts.isOff()) {
      throw new AppError("switched-off", "queries across regions are switched off at this router", {
        hint: "Ask another router, or one region: POST /v1/queries at one of its agents.",
      });
    }
    const targets = targetsOf(parts, scope);
    // The regions must get each number as it was written, because 2.0 and 2 differ in arithmetic.
    const statement = await jsonBody(c, undefined, parseKeepingReals);
    const deadlineMs = deadlineMsOf(c);
    const began = systemNow().monotonicMs;
    const gone = new AbortController();
    // A query counts only once its body has arrived, so that slow senders cannot use up the limit. Nothing is awaited
    // between the check and the increment, so that a burst cannot exceed it.
    if (runningQueries >= QUERIES_MAX) {
      throw new AppError("too-many", `${QUERIES_MAX} queries across regions are under way`, {
        hint: "Ask again when one has ended, or ask another router.",
      });
    }
    runningQueries++;
    c.header("content-type", "application/x-ndjson");
    return stream(c, async (out) => {
      out.onAbort(() => gone.abort());
      const write = async (event: unknown): Promise<void> => {
        await out.write(`${JSON.stringify(event)}\n`);
      };
      try {
        // `error` is set only if the SQL has failed in all regions.
        const { error, answered, missing } = await fanOutQuery({
          targets,
          statement,
          deadlineMs,
          write,
          signal: gone.signal,
        });
        const { detail, code, hint } = problemOf(error);
        if (error !== undefined) return await write({ error: detail, code, hint });
        await write({ eoq: { time: (systemNow().monotonicMs - began) / 1000, answered, missing } });
      } finally {
        runningQueries--;
      }
    });
  });
}

/** Returns the regions that a scope selects. Throws `bad-request`, `region-unknown` or `app-absent`. */
function targetsOf({ memoryIndex, router }: QueryParts, scope: string): Target[] {
  const toTarget = (region: string): Target => ({ region, link: router.links.getOrOpen(region) });
  if (scope === "all") return [...memoryIndex.regions.keys()].sort().slice(0, REGIONS_MAX).map(toTarget);
  const [, kind, name] = /^(region|app):(.+)$/.exec(scope) ?? [];
  if (kind === "region" && name !== undefined) {
    if (memoryIndex.regions.has(name)) return [toTarget(name)];
    throw new AppError("region-unknown", `no region ${name} is known`, { hint: "GET /v1/regions lists them." });
  }
  if (kind === "app" && name !== undefined) {
    // `plan` splits the app's regions into those that a lookup would ask, and those it would skip. A query needs both.
    const { asks, unasked } = router.source.plan(name, {});
    const regions = [...asks, ...unasked.map(({ ask }) => ask)].map(({ region }) => region);
    if (regions.length > 0) return regions.map(toTarget);
    throw new AppError("app-absent", `no region is known to have app ${name}`);
  }
  throw new AppError("bad-request", `unknown scope "${scope}"`, { hint: "Write ?scope=all, region:NAME or app:NAME." });
}

function deadlineMsOf(c: Context): number {
  const text = c.req.query("timeout");
  const ms = text === undefined ? DEADLINE_MS : Number(text) * 1000;
  if (ms > 0 && ms <= DEADLINE_MS_MAX) return ms;
  throw new AppError("bad-request", `timeout=${text} is not a number of seconds up to ${DEADLINE_MS_MAX / 1000}`, {
    hint: `Write ?timeout=${DEADLINE_MS / 1000}.`,
  });
}

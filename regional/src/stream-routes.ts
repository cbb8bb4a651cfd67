/** The HTTP routes that stay open and stream changes as lines of JSON: of one app, or of the region's catalog. */
import { admittedRequestOf, serve } from "@patina/api";
import { AppError, appNameProblem } from "@patina/base";
import { API, NDJSON } from "@patina/contract";
import { streamWatch } from "@patina/view-io";
import type { Context, Hono } from "hono";
import { stream } from "hono/streaming";
import { limitOf, type LookupParts } from "./lookup-routes.ts";
import { AppStreams } from "./machines/app-streams.ts";

/** Creates the source of this region's changes, which both routes share. */
export function newRegionStreams({ daemon, workerView, endpointRules: rules }: LookupParts): AppStreams {
  const { cluster } = daemon.database;
  // `feed` pushes changes to routers, and `watchFeed` to clients that watch an app.
  const { feed, watchFeed } = workerView;
  return new AppStreams({ feed, watchFeed, cluster, rules, replica: daemon.replica });
}

export function addCatalogRoute(app: Hono, regionStreams: AppStreams): void {
  serve(app, API.followCatalog, (c) => streamLines(c, (gone) => regionStreams.catalog(gone, quotaKeyOf(c))));
}

export function addWatchRoute(app: Hono, { workerView }: LookupParts, regionStreams: AppStreams): void {
  const watchesOfAllRegions = workerView.watches;
  serve(app, API.watchApp, async (c) => {
    if (c.req.query("everywhere") === "true") return streamWatch(c, watchesOfAllRegions, c.req.param("app"));
    return watchInRegion(c, regionStreams, c.req.param("app"));
  });
}

function watchInRegion(c: Context, streams: AppStreams, appName: string): Response {
  const problem = appNameProblem(appName);
  if (problem !== undefined) throw new AppError("bad-request", `no app has this name: ${problem}`);
  return streamLines(c, (gone) => streams.watch(appName, limitOf(c), gone, quotaKeyOf(c)));
}

/** Identifies the client, for the limit on its open streams. */
function quotaKeyOf(c: Context): string {
  return admittedRequestOf(c).share;
}

/** Streams lines of JSON. The signal that `open` receives fires when the client disconnects. */
function streamLines(c: Context, open: (gone: AbortSignal) => AsyncIterable<string>): Response {
  const gone = new AbortController();
  const lines = open(gone.signal);
  c.header("content-type", NDJSON);
  return stream(c, async (out) => {
    out.onAbort(() => gone.abort());
    for await (const line of lines) await out.write(line);
  });
}

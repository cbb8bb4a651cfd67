/**
 * Watches apps across all regions:
 *
 *   GET /v1/apps/:app/watch?from=TOKEN   one app, as NDJSON
 *   GET /v1/watch                        many apps on one WebSocket: {"watch": APP, "from": TOKEN} and {"unwatch": APP}
 *
 * A worker serves the first with `everywhere=true`. Both start with a snapshot, or after `from` with the missed changes, and continue with every change. `watch-socket.ts` has
 * the second.
 */
import type { Context } from "hono";
import { stream } from "hono/streaming";
import type { Watches } from "./watches.js";

export async function streamWatch(c: Context, watches: Watches, app: string): Promise<Response> {
  const watcher = await watches.open(app, c.req.query("from"));
  c.header("content-type", "application/x-ndjson");
  return stream(c, async (out) => {
    out.onAbort(() => watcher.close());
    if (c.req.raw.signal.aborted) watcher.close(); // The client has left while the watch was opening.
    for (let events = await watcher.next(); events.length > 0; events = await watcher.next()) {
      await out.write(events.map((event) => `${JSON.stringify(event)}\n`).join(""));
    }
  });
}

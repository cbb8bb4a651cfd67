/**
 * Watches apps across all regions:
 *
 *   GET /v1/apps/:app/watch?from=TOKEN   one app, as NDJSON
 *   GET /v1/watch                        many apps on one WebSocket: {"watch": APP, "from": TOKEN} and {"unwatch": APP}
 *
 * A worker serves the first with `everywhere=true`. Both start with a snapshot, or after `from` with the missed changes, and continue with every change. `watch-socket.ts` has
 * the second. With `ages=true`, the first also sends the list's age after each group of changes, and as its keep-alive.
 */
import { leaseOf } from "@patina/api";
import { monotonicMs } from "@patina/system";
import type { WatchLine } from "@patina/view";
import type { Context } from "hono";
import { stream } from "hono/streaming";
import { watchQuestion } from "../list-question.js";
import type { Watches } from "./watches.js";

/** A space before the next line disturbs no reader of JSON, as in live queries. */
const KEEP_ALIVE_MS = 4000;
/** A client leaves this agent after such a silence. The agent may be lost with a region, whose loss others report by then. */
const SILENT_MAX_MS = 10_000;
/** All watchers of an app are sent the same bytes, so those that do not read share one copy. */
const encoded = new WeakMap<WatchLine, Uint8Array>();

function bytesOf(line: WatchLine): Uint8Array {
  const bytes = encoded.get(line) ?? Buffer.from(`${line.text}\n`);
  encoded.set(line, bytes);
  return bytes;
}

export async function streamWatch(
  c: Context,
  watches: Watches,
  app: string,
  keepAliveMs = KEEP_ALIVE_MS,
): Promise<Response> {
  const [openedMs, hasAges] = [monotonicMs(), c.req.query("ages") === "true"];
  const watcher = await watches.open(
    app,
    c.req.query("from"),
    leaseOf(c).share,
    watchQuestion(new URL(c.req.url).searchParams),
  );
  c.header("content-type", "application/x-ndjson");
  c.header("patina-silent-max-ms", String(SILENT_MAX_MS));
  if (hasAges) c.header("patina-ages", "true");
  const ageLine = (): string =>
    `${JSON.stringify({ ageMs: watcher.ageMs(), openMs: Math.floor(monotonicMs() - openedMs) })}\n`;
  const signOfLife = (): string => (hasAges && watcher.ageMs() !== undefined ? ageLine() : " ");
  return stream(c, async (out) => {
    out.onAbort(() => watcher.close());
    if (c.req.raw.signal.aborted) watcher.close(); // The client has left while the watch was opening.
    let isWriting = false;
    const keepAlive = setInterval(() => (isWriting ? undefined : void write(signOfLife())), keepAliveMs);
    const write = async (piece: string | Uint8Array): Promise<void> => {
      isWriting = true;
      await out.write(piece);
      isWriting = false;
    };
    try {
      // A watch that resumes may have missed nothing.
      if (hasAges && watcher.ageMs() !== undefined) await write(ageLine());
      while (await watcher.ready()) {
        const pieces = [...watcher.take().map(bytesOf), ...(hasAges ? [ageLine()] : [])];
        for (const piece of pieces) await write(piece);
      }
    } catch {
      // Released clients know no line for an error. They return when the stream ends, and learn the reason if it still holds.
    } finally {
      clearInterval(keepAlive);
      watcher.close();
    }
  });
}

/**
 * Serves `GET /v1/apps/:app/watch`, which streams an app's changes in all regions as NDJSON. (On a worker, the request
 * needs `everywhere=true`.) The stream starts with a snapshot, or with the changes missed since `?from=TOKEN`.
 *
 * With `ages=true`, a line such as `{"ageMs":112,"openMs":4003}` follows each group of changes, and also serves as the
 * keep-alive. `ageMs` says how far out of date the endpoint list may be. `openMs` is the time since the request
 * arrived, from which the client can work out how long the line was in transit.
 */
import { admittedRequestOf } from "@patina/api";
import { monotonicMs } from "@patina/system";
import type { WatchLine } from "@patina/view";
import type { Context } from "hono";
import { stream } from "hono/streaming";
import { parseWatchQuestion } from "../list-question.ts";
import type { Watches } from "./watches.ts";

/** The default keep-alive is a space, which JSON parsers ignore before the next line. */
const KEEP_ALIVE_MS = 4000;
/**
 * Tells clients to switch to another agent after this much silence. If this agent is lost with its region, other agents
 * report that loss by then.
 */
const SILENT_MAX_MS = 10_000;
/** Each event is encoded once, so that slow watchers share one copy of it in memory. */
const encoded = new WeakMap<WatchLine, Uint8Array>();

function encodeOnce(line: WatchLine): Uint8Array {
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
  const openedMs = monotonicMs();
  const wantsAges = c.req.query("ages") === "true";
  const watcher = await watches.open(
    app,
    c.req.query("from"),
    // Identifies the client, for the limits on watches.
    admittedRequestOf(c).share,
    parseWatchQuestion(new URL(c.req.url).searchParams),
  );
  c.header("content-type", "application/x-ndjson");
  c.header("patina-silent-max-ms", String(SILENT_MAX_MS));
  if (wantsAges) c.header("patina-ages", "true");
  const ageLine = (): string =>
    `${JSON.stringify({ ageMs: watcher.ageMs(), openMs: Math.floor(monotonicMs() - openedMs) })}\n`;
  const keepAliveText = (): string => (wantsAges && watcher.ageMs() !== undefined ? ageLine() : " ");
  return stream(c, async (out) => {
    out.onAbort(() => watcher.close());
    if (c.req.raw.signal.aborted) watcher.close(); // The client has left while the watch was opening.
    let isWriting = false;
    const write = async (piece: string | Uint8Array): Promise<void> => {
      isWriting = true;
      await out.write(piece);
      isWriting = false;
    };
    const keepAlive = setInterval(() => {
      if (!isWriting) void write(keepAliveText());
    }, keepAliveMs);
    try {
      // Send the age at once, because a resumed watch may have no events to catch up on.
      if (wantsAges && watcher.ageMs() !== undefined) await write(ageLine());
      while (await watcher.ready()) {
        const pieces: (string | Uint8Array)[] = watcher.take().map(encodeOnce);
        if (wantsAges) pieces.push(ageLine());
        for (const piece of pieces) await write(piece);
      }
    } catch {
      // Released clients do not understand an error line. They reconnect when the stream ends, and get the error then
      // if it persists.
    } finally {
      clearInterval(keepAlive);
      watcher.close();
    }
  });
}

/** Serves `/v1/link`: the WebSocket on which a router follows a region's apps, or a worker those of a router. */
import type { ApiSocket, SocketHandler } from "@patina/api";
import type { Feed } from "@patina/view";
import { z } from "zod";
import { Frames } from "./frames.js";

export const LINK_PATH = "/v1/link";
/** Links join the two tiers. */
const NEED = { right: "read", isForGuests: true } as const;

/** Unread bytes of one reader. Beyond this its changes wait, and only the latest state of each app is sent. */
const BUFFERED_BYTES_MAX = 4 << 20;
/** Twice a frame and a question of the longest names. */
const MESSAGE_BYTES_MAX = 1 << 20;
const ASK_APPS_MAX = 1000;

const app = z.string().max(1024);
const question = z.object({
  ask: z.number(),
  apps: z.array(app).max(ASK_APPS_MAX).optional(),
  wait: z.string().max(128).optional(),
  wait_ms: z.number().min(0).optional(),
  recent: z.boolean().optional(),
});
const request = z.union([
  question,
  z.object({ follow: app }),
  z.object({ drop: app }),
  z.object({ all: z.boolean() }),
  z.object({ without: app }),
]);

export function linkSocket(feed: Feed): SocketHandler {
  return Object.assign((socket: ApiSocket) => serve(feed, socket), { messageBytesMax: MESSAGE_BYTES_MAX, need: NEED });
}

function serve(feed: Feed, socket: ApiSocket): void {
  const frames = new Frames((text) => socket.send(text));
  const reader = feed.open({
    send: (line) => frames.add(line),
    isFull: () => socket.waitingBytes > BUFFERED_BYTES_MAX,
    end: () => socket.end(),
  });
  socket.onClose(() => reader.close());
  socket.onMessage((text) => {
    // A reader that sends requests and reads nothing would otherwise fill this agent's memory with refusals.
    if (socket.waitingBytes > 16 * BUFFERED_BYTES_MAX) return socket.end();
    for (const line of text.split("\n")) {
      const parsed = request.safeParse(jsonIn(line));
      // A later release may send requests that this one does not know.
      if (parsed.success) reader.handle(parsed.data);
    }
    frames.flush();
  });
}

function jsonIn(line: string): unknown {
  try {
    return JSON.parse(line);
  } catch {
    return undefined; // It is ignored like an unknown request.
  }
}

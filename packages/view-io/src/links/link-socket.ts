/** Serves `/v1/link`: the WebSocket on which a router follows a region's apps, or a worker those of a router. */
import type { ApiSocket, SocketHandler } from "@patina/api";
import { monotonicMs } from "@patina/system";
import type { Feed, FeedReader } from "@patina/view";
import { Frames } from "./frames.js";
import { requestIn } from "./requests.js";

export const LINK_PATH = "/v1/link";
/** Links join the two tiers. */
const NEED = { right: "read", isForGuests: true } as const;

/** Unread bytes of one reader. Beyond this its changes wait, and only the latest state of each app is sent. */
const BUFFERED_BYTES_MAX = 4 << 20;
/** A reader with so many sends requests and reads nothing, and is closed. It leaves room for the largest app of a reader of 0.2.0. */
const CLOSED_BYTES = 64 << 20;
/** Twice a frame and a question of the longest names. */
const MESSAGE_BYTES_MAX = 1 << 20;
/** Requests are handled in slices of time. A reader with more waiting than this is closed. */
const SLICE_MS = 2;
const WAITING_CHARS_MAX = 16 << 20;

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
  const inbox = new Inbox(reader, frames);
  socket.onClose(() => {
    inbox.clear();
    reader.close();
  });
  socket.onMessage((text) => {
    if (socket.waitingBytes > CLOSED_BYTES || inbox.chars > WAITING_CHARS_MAX) socket.end();
    else inbox.add(text);
  });
}

/** The messages of one reader. However many lines they have, other callers get their turn. */
class Inbox {
  chars = 0;
  readonly #reader: FeedReader;
  readonly #frames: Frames;
  #texts: string[] = [];
  /** Where the next line of the first text begins. */
  #at = 0;
  /** Time that requests have taken since the last pause. Many short messages may arrive at once. */
  #workedMs = 0;
  #isPaused = false;

  constructor(reader: FeedReader, frames: Frames) {
    this.#reader = reader;
    this.#frames = frames;
  }

  add(text: string): void {
    this.#texts.push(text);
    this.chars += text.length;
    if (!this.#isPaused) this.#work();
  }

  clear(): void {
    this.#texts = [];
  }

  #work(): void {
    const beganMs = monotonicMs();
    while (this.#texts.length > 0 && this.#workedMs + monotonicMs() - beganMs < SLICE_MS) this.#takeLine();
    this.#frames.flush();
    this.#workedMs += monotonicMs() - beganMs;
    this.#isPaused = this.#texts.length > 0;
    if (!this.#isPaused) return;
    this.#workedMs = 0;
    setImmediate(() => this.#work());
  }

  #takeLine(): void {
    const [text = ""] = this.#texts;
    const found = text.indexOf("\n", this.#at);
    const request = requestIn(text.slice(this.#at, found === -1 ? undefined : found));
    this.#at = found + 1;
    if (found === -1) this.chars -= this.#texts.shift()?.length ?? 0;
    if (request !== undefined) this.#reader.handle(request);
  }
}

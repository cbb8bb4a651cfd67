/**
 * Serves `/v1/link`, the WebSocket over which a router subscribes to a region's apps, or a worker subscribes at a
 * router. It passes each request line to the agent's feed, which sends the apps. It also keeps one subscriber from
 * exhausting the agent's memory or time.
 */
import type { ApiSocket, SocketHandler } from "@patina/api";
import { monotonicMs } from "@patina/system";
import type { Feed, FeedReader } from "@patina/view";
import { Frames } from "./frames.ts";
import { parseLinkRequest } from "./requests.ts";

export const LINK_PATH = "/v1/link";
/** Agents of other clusters ("guests") may connect, because links run between regions and the global tier. */
const NEED = { right: "read", isForGuests: true } as const;

/**
 * A worker keeps a spare connection to each router that it has asked while its own was slow, so one router may need
 * room for every worker of the fleet. The rest of the API's connections remain for clients.
 */
export const LINKS_MAX = 12_288;
/**
 * If a subscriber has more unread bytes than this, its changes wait, and it later gets only each app's latest state.
 */
const BUFFERED_BYTES_MAX = 4 << 20;
/**
 * A subscriber with this many unread bytes is sending requests without reading, and is disconnected. The limit leaves
 * room for the largest app, which a subscriber that `wantsWholeStates` gets in one line.
 */
const CLOSED_BYTES = 64 << 20;
/** Twice the size of a full batch of lines plus a request with the longest app names. */
const MESSAGE_BYTES_MAX = 1 << 20;
/** Requests are handled in time slices of this length. */
const SLICE_MS = 2;
/** A subscriber with more unhandled input than this is disconnected. */
const WAITING_CHARS_MAX = 16 << 20;

export function linkSocket(feed: Feed, socketsMax = LINKS_MAX): SocketHandler {
  return Object.assign((socket: ApiSocket) => serve(feed, socket), {
    messageBytesMax: MESSAGE_BYTES_MAX,
    socketsMax,
    need: NEED,
  });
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

/**
 * Queues one subscriber's messages, and handles their lines in time slices, so that they do not block other clients.
 */
class Inbox {
  /** The total length of the queued messages. */
  chars = 0;
  readonly #reader: FeedReader;
  readonly #frames: Frames;
  #messages: string[] = [];
  /** Where the next line of the first message begins. */
  #lineStart = 0;
  /** Time that requests have taken since the last pause. Many short messages may arrive at once. */
  #workedMs = 0;
  #isPaused = false;

  constructor(reader: FeedReader, frames: Frames) {
    this.#reader = reader;
    this.#frames = frames;
  }

  add(text: string): void {
    this.#messages.push(text);
    this.chars += text.length;
    if (!this.#isPaused) this.#handleForOneSlice();
  }

  clear(): void {
    this.#messages = [];
  }

  #handleForOneSlice(): void {
    const beganMs = monotonicMs();
    while (this.#messages.length > 0 && this.#workedMs + monotonicMs() - beganMs < SLICE_MS) this.#handleNextLine();
    this.#frames.flush();
    this.#workedMs += monotonicMs() - beganMs;
    this.#isPaused = this.#messages.length > 0;
    if (!this.#isPaused) return;
    this.#workedMs = 0;
    setImmediate(() => this.#handleForOneSlice());
  }

  #handleNextLine(): void {
    const [text = ""] = this.#messages;
    const newlineAt = text.indexOf("\n", this.#lineStart);
    const isLastLine = newlineAt === -1;
    const request = parseLinkRequest(text.slice(this.#lineStart, isLastLine ? text.length : newlineAt));
    if (isLastLine) {
      this.#messages.shift();
      this.chars -= text.length;
      this.#lineStart = 0;
    } else {
      this.#lineStart = newlineAt + 1;
    }
    if (request !== undefined) this.#reader.handle(request);
  }
}

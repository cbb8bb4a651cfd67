/**
 * Turns a feed, which pushes app updates as lines of JSON, into an async generator from which an HTTP stream pulls them
 * at its client's pace. Lines wait in a bounded queue in between.
 */
import type { Feed, LinkRequest } from "@patina/view";

/** Yielded instead of a line when the feed has been quiet, so that the caller can send a keepalive. */
export const QUIET = undefined;

/**
 * The most output that is queued for a slow client. Beyond this, the feed remembers only the names of the changed apps.
 */
const WAITING_MAX = { lines: 64, chars: 1 << 20 };

/** Subscribes to the feed, and yields its lines until the feed ends the subscription or `signal` fires. */
export async function* feedLines(
  feed: Feed,
  request: LinkRequest,
  quietMs: number,
  signal: AbortSignal,
): AsyncGenerator<string | typeof QUIET> {
  const queue: string[] = [];
  const consumer = { isEnded: false, wake: (): void => undefined };
  const end = (): void => {
    consumer.isEnded = true;
    consumer.wake();
  };
  const send = (line: string): void => {
    queue.push(line);
    consumer.wake();
  };
  const subscription = feed.open({ send, isFull: () => isFull(queue), end });
  signal.addEventListener("abort", end, { once: true });
  subscription.handle(request);
  try {
    while (!consumer.isEnded && !signal.aborted) {
      if (queue.length === 0) {
        // Sleep until a line arrives, the stream ends, or `quietMs` has passed.
        let timer: NodeJS.Timeout | undefined;
        await new Promise<void>((wake) => {
          consumer.wake = wake;
          timer = setTimeout(wake, quietMs);
        });
        clearTimeout(timer);
      }
      const line = queue.shift() ?? QUIET;
      if (!consumer.isEnded) yield line;
    }
  } finally {
    subscription.close();
  }
}

function isFull(queue: readonly string[]): boolean {
  if (queue.length >= WAITING_MAX.lines) return true;
  return queue.reduce((chars, line) => chars + line.length, 0) >= WAITING_MAX.chars;
}

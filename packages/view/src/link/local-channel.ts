/**
 * Connects a subscriber to a feed of app updates in the same process, without a socket. An agent can thus read its own
 * apps with the same code that reads a remote region. App states are passed as objects, so no rows are copied.
 */
import type { Clock } from "../clock.ts";
import type { Feed } from "../feed/feed.ts";
import type { Connect, WireReply } from "../wire/messages.ts";

export function connectLocally<Part>(feed: Feed, clock: Clock): Connect<Part> {
  return (_api, subscriber) => {
    let isOpen = true;
    const queue: (() => void)[] = [];
    const deliverQueued = (): void => {
      for (const deliver of queue.splice(0)) if (isOpen) deliver();
    };
    // Messages in both directions wait for a timer, because neither end expects to be called while it is sending.
    const enqueue = (deliver: () => void): void => {
      queue.push(deliver);
      if (queue.length === 1) clock.after(0, deliverQueued);
    };

    // From the feed to the subscriber.
    const feedEnd = feed.open({
      send: (line) => enqueue(() => subscriber.onReply(JSON.parse(line) as WireReply<Part>)),
      take: (reply) => enqueue(() => subscriber.onReply(reply as WireReply<Part>)),
      isFull: () => false,
      end: () => enqueue(() => subscriber.onClosed("its agent ended the connection")),
    });

    // From the subscriber to the feed.
    return {
      send: (request) => {
        // Drop the `columns` handshake, which asks the feed to send patches instead of whole states. Passing a whole
        // state as an object costs nothing, so patches would save nothing.
        const enablesPatches = "columns" in request;
        if (!enablesPatches) enqueue(() => feedEnd.handle(request));
      },
      close: () => {
        isOpen = false;
        feedEnd.close();
      },
    };
  };
}

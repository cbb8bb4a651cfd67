/** Connects a link to a feed of the same process. */
import type { Clock } from "../clock.js";
import type { Feed } from "../feed/feed.js";
import type { Connect, WireReply } from "../wire/messages.js";

export function connectLocally<Part>(feed: Feed, clock: Clock): Connect<Part> {
  return (_api, events) => {
    let isOpen = true;
    const waiting: (() => void)[] = [];
    // Neither end expects to be called back in the middle of its own work.
    const later = (run: () => void): void => {
      if (waiting.push(run) > 1) return;
      clock.after(0, () => {
        for (const each of waiting.splice(0)) if (isOpen) each();
      });
    };
    const reader = feed.open({
      send: (line) => later(() => events.onReply(JSON.parse(line) as WireReply<Part>)),
      take: (reply) => later(() => events.onReply(reply as WireReply<Part>)),
      isFull: () => false,
      end: () => later(() => events.onClosed("its agent ended the connection")),
    });
    return {
      // States are handed over whole, so it has no use for patches.
      send: (request) => ("columns" in request ? undefined : later(() => reader.handle(request))),
      close: () => {
        isOpen = false;
        reader.close();
      },
    };
  };
}

/**
 * Connects a link (the subscribing end) to a feed (the sending end) in the same process, without a socket. An agent can
 * thus read its own apps through the same code that reads a remote region. States are passed as objects, so both ends
 * share the rows.
 */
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
      // Drop the `columns` request, which would enable patches. They are useless when states are passed as objects.
      send: (request) => ("columns" in request ? undefined : later(() => reader.handle(request))),
      close: () => {
        isOpen = false;
        reader.close();
      },
    };
  };
}

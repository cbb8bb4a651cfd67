/**
 * Another agent (the subscriber) can ask this agent for the current state of some apps, as in
 * `{ ask: 7, apps: ["shop"] }`. This file delivers each requested app in one of three ways:
 *
 * - Sent ahead: the app is already subscribed, so any queued update goes out just before the response.
 * - Embedded: the app is not subscribed, so the response contains its state.
 * - Owed: the state is too large, not ready, or still being sent in pieces. The response only names the app, and the
 *   subscriber has to get the state through a subscription. A subscriber of release 0.2.0 gets a failure instead.
 */
import { messageOf } from "@patina/base";
import { machineCount } from "../wire/parts.js";
import type { Outbox } from "./outbox.js";
import type { AppFormat, FeedSource } from "./source.js";
import { inFormat } from "./topic-messages.js";

/**
 * A response is one line of JSON, and blocks all other updates while it is being sent, so its size is limited.
 * `machines` and `appChars` apply to each app. Once all apps together have reached `chars`, no more are embedded.
 */
const INLINE_MAX = { machines: 1000, appChars: 64 << 10, chars: 1 << 20 };
/** The limits for a subscriber of 0.2.0. They are higher, because that release gets a failure instead of `owed`. */
const LEGACY_INLINE_MAX = { machines: Infinity, appChars: Infinity, chars: 24 << 20 };

/** Sends queued updates ahead. Returns the JSON of the embedded apps (`replies`), and the names of the owed apps. */
export function gatherReplies(
  apps: readonly string[],
  format: AppFormat,
  source: FeedSource,
  outbox: Outbox,
): { readonly replies: string[]; readonly owed: string[] } {
  const limits = format.isLegacy ? LEGACY_INLINE_MAX : INLINE_MAX;
  const replies: string[] = [];
  const owed: string[] = [];
  let serialisedChars = 0; // Includes apps that then turn out to be too long to embed.
  for (const app of apps) {
    // `flush` sends a subscribed app's queued update. `unfollowed` means that the app is not subscribed.
    const delivery: "sent" | "in-transfer" | "unfollowed" = outbox.flush(app);
    if (delivery === "sent") continue;
    const isBeingSentInPieces = delivery !== "unfollowed";
    const isWorthSerialising = !isBeingSentInPieces && serialisedChars < limits.chars;
    const json = isWorthSerialising ? serialiseApp(source, app, format, limits.machines) : undefined;
    serialisedChars += json?.length ?? 0;

    const fits = json !== undefined && json.length <= limits.appChars;
    if (fits) replies.push(json);
    else if (format.isLegacy) replies.push(JSON.stringify({ app, failure: "its state is not ready for this answer" }));
    else owed.push(app);
  }
  return { replies, owed };
}

/** Serialises an app's state (`part`) or failure. Undefined if the source has no state yet, or the app is too large. */
function serialiseApp(source: FeedSource, app: string, format: AppFormat, machinesMax: number): string | undefined {
  try {
    const reply = source.replyOf(app, format);
    if (reply === undefined) return undefined;
    if (reply.part === undefined) return JSON.stringify(reply); // The reply is a failure.
    if (machineCount(reply.part) > machinesMax) return undefined;
    return JSON.stringify({ app, part: inFormat(reply.part, format) });
  } catch (thrown) {
    return JSON.stringify({ app, failure: messageOf(thrown) });
  }
}

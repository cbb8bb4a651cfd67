/**
 * Gathers the apps that a subscriber has named in an `ask` request to a feed. Each app takes one of three ways:
 *
 * - If the app is subscribed, its pending update is sent ahead of the response.
 * - Otherwise, its state is embedded in the response.
 * - If it is too large or not ready, the response lists it as `owed`, and it has to arrive through a subscription.
 */
import { messageOf } from "@patina/base";
import { machineCount } from "../wire/parts.js";
import type { Outbox } from "./outbox.js";
import type { AppFormat, FeedSource } from "./source.js";
import { inFormat } from "./topic-messages.js";

/** Limits the apps embedded in a response, because it is a single line that no update can overtake. */
const INLINE_MAX = { machines: 1000, appChars: 64 << 10, chars: 1 << 20 };
/** A subscriber of 0.2.0 does not know `owed`, so it has higher limits, and gets a failure beyond them. */
const LEGACY_INLINE_MAX = { machines: Infinity, appChars: Infinity, chars: 24 << 20 };

/** `replies` has the JSON of each embedded app. */
export function gatherReplies(
  apps: readonly string[],
  format: AppFormat,
  source: FeedSource,
  outbox: Outbox,
): { readonly replies: string[]; readonly owed: string[] } {
  const limits = format.isLegacy ? LEGACY_INLINE_MAX : INLINE_MAX;
  const replies: string[] = [];
  const owed: string[] = [];
  let chars = 0;
  for (const app of apps) {
    const state = outbox.flush(app);
    if (state === "sent") continue;
    const mayEmbed = state === "unfollowed" && chars < limits.chars;
    const text = mayEmbed ? serialiseApp(source, app, format, limits.machines) : undefined;
    chars += text?.length ?? 0;
    if (text !== undefined && text.length <= limits.appChars) replies.push(text);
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
    if (reply.part === undefined) return JSON.stringify(reply);
    if (machineCount(reply.part) > machinesMax) return undefined;
    return JSON.stringify({ app, part: inFormat(reply.part, format) });
  } catch (thrown) {
    return JSON.stringify({ app, failure: messageOf(thrown) });
  }
}

/**
 * Builds the response to an `ask` request, in which a subscriber (another agent) asks for the current state of some
 * apps. Each app is delivered in one of three ways:
 *
 * - If the subscriber follows the app, the pending update in its outbox is sent ahead of the response.
 * - Otherwise, the app's state is embedded in the response.
 * - If the state is too large, not ready, or still being transferred, the response lists the app as `owed`. It then has
 *   to arrive through a subscription.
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
    const delivery: "sent" | "in-transfer" | "unfollowed" = outbox.flush(app);
    if (delivery === "sent") continue;
    const mayEmbed = delivery === "unfollowed" && chars < limits.chars;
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

/**
 * Parses and validates the requests that arrive on `/v1/link`, the WebSocket over which agents subscribe to apps. Any
 * client with the `read` permission can open that socket, so every name and list has a size limit.
 */
import type { LinkRequest } from "@patina/view";
import { z } from "zod";

const ASK_APPS_MAX = 1000;
const COLUMNS_MAX = 100;

const name = z.string().max(1024);
/** Each request's schema, by the field that identifies it. Trying the schemas in turn would take ten times as long. */
const SHAPES: readonly (readonly [string, z.ZodType<LinkRequest>])[] = Object.entries({
  // A one-off query for some apps, or a ping if it names none.
  ask: z.object({
    ask: z.number(),
    apps: z.array(name).max(ASK_APPS_MAX).optional(),
    wait: z.string().max(128).optional(),
    wait_ms: z.number().min(0).optional(),
    recent: z.boolean().optional(),
  }),
  // Acknowledges received data, for flow control.
  got: z.object({ got: z.number() }),
  // These three start or end a subscription, to one app or to all.
  follow: z.object({ follow: name, rows: z.boolean().optional() }),
  drop: z.object({ drop: name }),
  all: z.object({ all: z.boolean() }),
  // These three choose the regions and the columns to send.
  without: z.object({ without: name }),
  only: z.object({ only: name }),
  columns: z.object({ columns: z.array(name).max(COLUMNS_MAX) }),
});

/**
 * Returns undefined for a line that this release does not understand. The caller ignores it, because a later release
 * may have sent it.
 */
export function parseLinkRequest(line: string): LinkRequest | undefined {
  if (!line.trimStart().startsWith("{")) return undefined;
  try {
    const fields = JSON.parse(line) as object;
    return SHAPES.find(([field]) => field in fields)?.[1].safeParse(fields).data;
  } catch {
    return undefined;
  }
}

/** Reads the requests of a link, which anybody with the right to read may send. */
import type { LinkRequest } from "@patina/view";
import { z } from "zod";

const ASK_APPS_MAX = 1000;
const COLUMNS_MAX = 100;

const name = z.string().max(1024);
/** By the field that tells them apart. Trying each shape in turn would cost ten times as much. */
const SHAPES: readonly (readonly [string, z.ZodType<LinkRequest>])[] = Object.entries({
  ask: z.object({
    ask: z.number(),
    apps: z.array(name).max(ASK_APPS_MAX).optional(),
    wait: z.string().max(128).optional(),
    wait_ms: z.number().min(0).optional(),
    recent: z.boolean().optional(),
  }),
  got: z.object({ got: z.number() }),
  follow: z.object({ follow: name, rows: z.boolean().optional() }),
  drop: z.object({ drop: name }),
  all: z.object({ all: z.boolean() }),
  without: z.object({ without: name }),
  only: z.object({ only: name }),
  columns: z.object({ columns: z.array(name).max(COLUMNS_MAX) }),
});

/** Undefined for a line that is no request of this release. It is ignored, since a later release may send it. */
export function requestIn(line: string): LinkRequest | undefined {
  if (!line.trimStart().startsWith("{")) return undefined;
  try {
    const fields = JSON.parse(line) as object;
    return SHAPES.find(([field]) => field in fields)?.[1].safeParse(fields).data;
  } catch {
    return undefined;
  }
}

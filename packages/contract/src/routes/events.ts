/**
 * Declares the API routes of a cluster's event log, the record of who did what that `patina events` shows. Agents
 * record most events themselves, and commands report the operations that no single agent sees in full.
 */
import { z } from "zod";
import { text, whole } from "../parameters.ts";
import { declare } from "../route.ts";
import { lazy, named } from "../schema.ts";
import { event } from "../shapes/event.ts";

export const EVENTS_PAGE = { usual: 100, max: 2000 } as const;

/**
 * A header with which any request can state its reason, and which groups the requests of one operation into one event.
 * Its value is encoded like a query string: `id=…&reason=…&user=…`.
 */
export const OPERATION_HEADER = "patina-operation";

/**
 * The actions that commands report. They take many requests, or involve no agent, so only the command knows when they
 * end.
 */
const REPORTED = [
  "undo",
  "replay",
  "dismiss",
  "import",
  "split",
  "abandon",
  "prune",
  "forget",
  "rotate",
  "rotate-key",
  "move-store",
  "upgrade",
] as const;

export type ReportedAction = (typeof REPORTED)[number];

export const eventRoutes = declare({
  listEvents: {
    at: "GET /v1/events",
    summary: "Lists who did what in this cluster, the newest first.",
    right: "read", // The permission that the caller needs.
    query: {
      since: text("A time with its zone, or an age such as 90s, 2h or 3d."),
      action: text("Only this action."),
      limit: whole(`The most events to return. Default: ${EVENTS_PAGE.usual}.`, 1, EVENTS_PAGE.max),
    },
    answer: named("Events", () => z.object({ events: z.array(event()) })),
  },
  reportEvent: {
    at: "POST /v1/events",
    summary: "Records, under the caller's name, that a command has begun an operation or has ended it.",
    right: "write",
    isRepeatable: true, // A client may retry after a lost response.
    headers: {
      [OPERATION_HEADER]: text("`id=…&reason=…`. Requests with the same id, action and subject form one event."),
    },
    body: lazy(() =>
      z.strictObject({
        action: z.enum(REPORTED),
        subject: z.string(),
        outcome: z.enum(["done", "failed", "interrupted"]).optional(),
        detail: z.string().optional(),
      }),
    ),
    answer: named("Reported", () => z.object({ id: z.string() })),
  },
});

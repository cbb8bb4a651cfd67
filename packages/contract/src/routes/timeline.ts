/**
 * Declares `GET /v1/timeline`, the route behind `patina timeline`. It merges operators' actions, outages of workers and
 * regions, and changes to apps into one list, so that an operator can see what happened around an incident.
 */
import { TIMELINE_KINDS } from "@patina/endpoints";
import { z } from "zod";
import { text, whole } from "../parameters.ts";
import { declare } from "../route.ts";
import { named } from "../schema.ts";
import { event } from "../shapes/event.ts";

export const TIMELINE_PAGE = { usual: 30, max: 1000 } as const;

const entry = named("TimelineEntry", () =>
  z.object({
    at: z.string().describe("The time in ISO 8601. If several changes were merged, it is that of the latest."),
    cluster: z.string(),
    kind: z.enum(TIMELINE_KINDS),
    action: z
      .string()
      .describe("An event's action, `down` or `return` for a worker or region, or `change` for an app."),
    subject: z.string(),
    detail: z.string().optional(),
    names: z.array(z.string()).optional().describe("All workers or regions of the entry."),
    ...event().pick({ outcome: true, by: true, user: true, reason: true }).partial().shape,
  }),
);

export const timelineRoutes = declare({
  getTimeline: {
    at: "GET /v1/timeline",
    summary:
      "Lists operations, outages and changed apps, newest first. A router covers the fleet, and a worker its region.",
    right: "read", // The permission that the caller needs.
    guestsAt: "regional", // A region's agents also admit members of other clusters, so that a router can ask them.
    query: {
      since: text("A time with its zone, or an age such as 90s, 2h or 3d. Default: 1h."),
      limit: whole(`The most entries of each kind. Default: ${TIMELINE_PAGE.usual}.`, 1, TIMELINE_PAGE.max),
    },
    answer: named("Timeline", () => {
      const clusterReasons = z.array(z.object({ cluster: z.string(), reason: z.string() }));
      return z.object({
        entries: z.array(entry()),
        more: z
          .partialRecord(z.enum(TIMELINE_KINDS), z.int())
          .describe("For each kind, a lower bound on the number of earlier entries that were omitted."),
        missing: clusterReasons.describe("Regions that did not respond."),
        gaps: clusterReasons.describe("Regions whose history of app changes is incomplete for this period."),
      });
    }),
  },
});

/**
 * Declares `GET /v1/timeline`, the route behind `patina timeline`. It merges operators' actions, outages of workers and
 * regions, and changes to apps into one list, so that an operator can see what happened around an incident.
 */
import { TIMELINE_KINDS } from "@patina/endpoints";
import { z } from "zod";
import { text, whole } from "../parameters.js";
import { declare } from "../route.js";
import { named } from "../schema.js";
import { event } from "../shapes/event.js";

export const TIMELINE_PAGE = { usual: 30, max: 1000 } as const;

const entry = named("TimelineEntry", () =>
  z.object({
    at: z.string().describe("In ISO 8601. Of merged changes, the latest."),
    cluster: z.string(),
    kind: z.enum(TIMELINE_KINDS),
    action: z.string().describe("That of an event; `down` or `return` of a worker or region; `change` of an app."),
    subject: z.string(),
    detail: z.string().optional(),
    names: z.array(z.string()).optional().describe("All workers or regions of the entry."),
    ...event().pick({ outcome: true, by: true, user: true, reason: true }).partial().shape,
  }),
);

export const timelineRoutes = declare({
  getTimeline: {
    at: "GET /v1/timeline",
    summary: "Lists operations, outages and changed apps, the newest first: of the fleet at a router, or of a region.",
    right: "read",
    guestsAt: "regional",
    query: {
      since: text("A time with its zone, or an age such as 90s, 2h or 3d. Default: 1h."),
      limit: whole(`Entries of each kind; ${TIMELINE_PAGE.usual} when left out.`, 1, TIMELINE_PAGE.max),
    },
    answer: named("Timeline", () => {
      const lacks = z.array(z.object({ cluster: z.string(), reason: z.string() }));
      return z.object({
        entries: z.array(entry()),
        more: z.partialRecord(z.enum(TIMELINE_KINDS), z.int()).describe("At least so many earlier ones are left out."),
        missing: lacks.describe("Regions that gave no answer."),
        gaps: lacks.describe("Regions that do not know all changes of apps in that time."),
      });
    }),
  },
});

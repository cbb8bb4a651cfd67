/**
 * Declares the API routes behind the dashboard. A router serves the dashboard, and asks each region for a health
 * report. In a fleet without routers, the workers serve the dashboard. Most times are sent as ages, so that a wrong
 * clock in the browser does not matter.
 *
 * In a declaration, `right` is the permission that the caller needs, and `answer` is the schema of the response.
 */
import { z } from "zod";
import { flag, text } from "../parameters.ts";
import { declare } from "../route.ts";
import { named } from "../schema.ts";
import { event } from "../shapes/event.ts";
import { hurtApps, localApps, severity, someNames, waitingMs } from "../shapes/health.ts";
import { counts, indexGrade, location, strings } from "../shapes/values.ts";

/** The state of a worker, which the dashboard shows as one tile. */
const tileState = named("TileState", () =>
  z
    .enum(["alive", "suspect", "behind", "differs", "stopped", "dead"])
    .describe(
      "`behind`: the worker's agent is not ready. `differs`: it has the same versions as the reporting agent, but different rows.",
    ),
);

/** The fields of a cluster's health report. */
const reportFields = () => {
  const isProblem = z.boolean().optional().describe("True if the notice makes `patina status` fail.");
  const kind = { name: z.string(), severity: severity() };
  const agents = z.int().optional().describe("The number of agents that report this notice.");
  const unwell = z.object({
    worker: z.string(),
    state: tileState(),
    forMs: z.number().optional().describe("How long the worker has been unreachable."),
    reasons: strings().optional().describe("Why the worker's agent is not ready."),
    successor: z.string().optional().describe("Another host that is running under this worker's name."),
    removal: z
      .string()
      .optional()
      .describe("The command that removes only this host, if several hosts share the name."),
    traffic: z
      .string()
      .optional()
      .describe(
        "How lookups treat an absent worker's machines: `listed`, `doubted` (listed, because the host may be running behind a closed gossip port), `avoided`, `last-resort` or `none`. Missing if that is unknown.",
      ),
  });
  return {
    by: z.string(),
    workers: z.partialRecord(tileState(), z.int()),
    unwell: z.array(unwell).optional().describe("The first agents that are dead, stopped or behind."),
    notices: z
      .array(z.object({ worker: z.string(), text: z.string(), isProblem, ...kind, agents }))
      .describe("The first reasons and warnings of the members' `/readyz`."),
    checkpoints: z
      .object({ ageMs: z.number().nullable(), provedAgeMs: z.number().nullable(), waitingMs: waitingMs() })
      .nullable()
      .describe(
        "Null without an object store. `ageMs` is null without a checkpoint, and `provedAgeMs` without a test restore.",
      ),
    routerHosts: strings()
      .optional()
      .describe("The hosts of this cluster on which a router runs. Absent if they are not all known."),
    localApps: localApps().optional().describe("Absent while the reporting agent is not ready."),
    // Release 0.7.0 takes a report without this field for that of an agent which ignores local apps.
    beforeLocalApps: someNames().optional().describe("Always empty."),
    tiles: z
      .array(z.tuple([z.string(), tileState()]))
      .optional()
      .describe("On request: each worker's name and state."),
    changes: z
      .array(z.int())
      .optional()
      .describe("On request: rows changed in each of the last seconds, the oldest first."),
    events: z
      .array(event())
      .optional()
      .describe("The latest events. They are included when the workers are requested, and in the routers' report."),
  };
};

const clusterReport = named("ClusterReport", () => z.object(reportFields()));

const regionOverview = named("RegionOverview", () =>
  z.object({
    region: z.string(),
    // Increases each time the region is restored from a backup.
    generation: z.int(),
    apps: z.int(),
    location: location().nullable(),
    // Rates how recent the region's last heartbeat is.
    grade: indexGrade(),
    heardAgeMs: z.number().nullable().describe("Null for a region that has never sent a heartbeat."),
    report: z
      .object({ ...reportFields(), ageMs: z.number(), tookMs: z.number() })
      .nullable()
      .describe("The last report, even if the region has since become unreachable."),
    failure: z.string().nullable().describe("Why the last request for a report failed."),
    waiting: z
      .string()
      .optional()
      .describe("Why agents without data are waiting, according to their notes in the object store."),
    standalone: z.literal(true).optional().describe("The region is the whole fleet, so it sends no heartbeats."),
  }),
);

const fleetOverview = named("FleetOverview", () =>
  z.object({
    apps: z.int(),
    regions: z.array(regionOverview()),
    routers: clusterReport(),
    endpointRules: z
      .object({ addressColumn: z.string(), only: z.record(z.string(), z.string()) })
      .optional()
      .describe("This agent's settings `endpoints.address_column` and `endpoints.only`."),
    hurt: hurtApps().optional(),
  }),
);

const restorePoints = named("RestorePoints", () => {
  const isProved = z.boolean().describe("True if a test restore of this checkpoint has succeeded.");
  const point = z.object({ id: z.string(), atMs: z.number(), generation: z.int(), isBase: z.boolean(), isProved });
  return z.object({
    nowMs: z.number().describe("The current time by the object store's clock, which also dates the restore points."),
    total: z.int(),
    points: z.array(point).describe("A selection of the restore points, oldest first."),
    // The last test restore.
    lastDrill: z.object({ tookMs: z.number(), bytes: z.int() }).nullable(),
  });
});

const restoreSizes = named("RestoreSizes", () =>
  z.object({
    checkpoint: z.string(),
    checkpoints: z.int().describe("The number of checkpoints to fetch: a base and the deltas after it."),
    bytes: z.int(),
    storedBytes: z.int(),
  }),
);

const restorePreview = named("RestorePreview", () =>
  z.object({
    ...restoreSizes().shape,
    beyond: counts()
      .nullable()
      .describe(
        "The number of rows in each table that were written since the checkpoint. Null while the region is down.",
      ),
  }),
);

export const pageRoutes = declare({
  getRoot: { at: "GET /", summary: "Redirects to the dashboard at /ui/.", right: "public", status: 302 },
  getPageFile: {
    at: "GET /ui/*",
    summary: "Serves the dashboard's static files, which contain no data about the fleet.",
    right: "public",
    gives: "text/html",
  },
  // Two routes share this path. Routers serve `getFleetOverview`, and workers serve `getClusterReport` below.
  getFleetOverview: {
    at: "GET /v1/overview",
    summary: "Sums up the health of every region.",
    right: "read",
    answer: fleetOverview,
  },
  getOverview: {
    at: "GET /v1/overview/fleet",
    summary: "Sums up the health of every region, at a router or at a worker of a standalone fleet.",
    right: "read",
    answer: fleetOverview,
  },
  getRegionOverview: {
    at: "GET /v1/regions/:region/overview",
    summary: "Shows the health of a region's workers.",
    right: "read",
    answer: regionOverview,
  },
  listRegionRestorePoints: {
    at: "GET /v1/regions/:region/restore-points",
    summary: "Lists times to which a region can be restored.",
    right: "read",
    answer: restorePoints,
  },
  previewRegionRestore: {
    at: "GET /v1/regions/:region/restore-points/:id",
    summary: "Shows what a restore would fetch and undo.",
    right: "read",
    answer: restorePreview,
  },

  // Workers serve the remaining routes, about their own region. `guestsAt: "regional"` makes a worker accept the
  // request from members of other clusters, such as routers.
  getClusterReport: {
    at: "GET /v1/overview",
    summary: "Sums up the health of this region.",
    right: "read",
    guestsAt: "regional",
    query: {
      workers: flag("Lists every worker."),
      named: text("Lists only a few workers whose names contain this text."),
    },
    answer: clusterReport,
  },
  listRestorePoints: {
    at: "GET /v1/restore-points",
    summary: "Lists times to which this region can be restored.",
    right: "read",
    guestsAt: "regional",
    answer: restorePoints,
  },
  previewRestore: {
    at: "GET /v1/restore-points/:id",
    summary: "Shows what a restore of a checkpoint would fetch.",
    right: "read",
    guestsAt: "regional",
    answer: restoreSizes,
  },
});

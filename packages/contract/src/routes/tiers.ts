/**
 * Declares the API routes that write, audit and control the global index, which records the regions of each app.
 * Routers (the `global` tier) keep the index. In each region, one agent of the `regional` tier sends them the region's
 * apps and heartbeats. That agent is the publisher, called "border" in the paths.
 *
 * For example, when the first instance of `web` starts in iad, iad's publisher sends the index row "web, serving". When
 * the app is gone from iad, the publisher _withdraws_ that row.
 */
import { INDEX_PARTS_MAX } from "@patina/base";
import { FEATURES, REGION_NAME, SWITCHES_MAX } from "@patina/placement";
import { z } from "zod";
import { AFTER, flag, text, whole } from "../parameters.ts";
import { declare } from "../route.ts";
import { lazy, named } from "../schema.ts";
import { explanation, indexRow, quarantinedRow, regionExplanation, regionHealth } from "../shapes/explanation.ts";
import { location, retried, strings } from "../shapes/values.ts";

/** The most rows that a publisher may send in one request. */
export const PUBLISHED_ROWS_MAX = 1000;
/** The most agent URLs in a heartbeat. Routers send their requests for the region to these agents. */
const APIS_MAX = 64;
/** The most wrong index rows ("doubts" in the API) that a router may report in one request. */
const WRONG_ROWS_MAX = 1000;
const TEXT_MAX = 1024;

/** The parts of the declaration that `publish` and `heartbeat` share. */
const FROM_PUBLISHERS = {
  // The permission that the caller needs.
  right: "member",
  // The tier whose agents accept this request from members of other clusters. Here, routers accept it from regions.
  guestsAt: "global",
  isSigned: true, // The publisher's signature covers the request's body.
  isRepeatable: true, // A retry after a lost response is safe.
  hint: "Regional agents send this request: do they run the same release as this router?",
} as const;

/** A timestamp in a request. It is a string of digits, because a JSON number could not hold it exactly. */
export const sentStamp = lazy(() => z.string().regex(/^\d{1,18}$/));

/** A router's emergency switches: the tables and writers (`origins`) whose rows it ignores, and disabled features. */
const switchFields = () => {
  const names = z.array(z.string().min(1).max(255)).max(SWITCHES_MAX).default([]);
  return { tables: names, origins: names, features: z.array(z.enum(FEATURES)).max(SWITCHES_MAX).default([]) };
};
const switches = named("Switches", () => z.object(switchFields()));

/**
 * A page of a region's index rows. A row's `class` is `serving` if the app has a started machine, or else `standby`.
 */
const indexPage = named("IndexPage", () =>
  z.object({
    rows: z.array(z.object({ app: z.string(), class: z.string(), ...indexRow() })),
    withdrawn: z.array(z.object({ app: z.string(), ...indexRow() })).optional(),
    next: z.string().nullable(),
  }),
);

/**
 * The query parameters of an audit, in which a publisher checks its region's index rows. The rows are divided into
 * parts by a hash of the app's name. The publisher compares the parts' checksums, and reads only the parts that differ.
 */
const PARTS_QUERY = {
  region: text("The region's name."),
  count: whole("The number of parts into which the rows are divided. It must be a power of two.", 1, INDEX_PARTS_MAX),
};

export const tierRoutes = declare({
  // Two routes share this path. Regional agents serve `explainInRegion`, and routers serve `explain`.
  explainInRegion: {
    at: "GET /v1/explain/:app",
    summary: "Shows what this agent knows about an app, and why.",
    right: "read",
    guestsAt: "regional",
    answer: regionExplanation,
  },
  explain: {
    at: "GET /v1/explain/:app",
    summary: "Shows what each tier knows about an app, and why.",
    right: "read",
    answer: explanation,
  },

  // A regional agent serves these routes about its work as the publisher.
  getBorder: {
    at: "GET /v1/border",
    summary: "Counts what this agent has published to the global tier.",
    right: "read",
    guestsAt: "regional",
    answer: named("Border", () =>
      z.object({
        region: z.string(),
        // Increases each time the region is restored from a backup.
        generation: z.int(),
        isPublishing: z.boolean(),
        transitions: z.int().describe("Published changes."),
        repaired: z.int().describe("Rows that an audit found missing, wrong, or of an older generation."),
        held: z.int().describe("Withdrawals of apps that are waiting for an operator's confirmation."),
        // Rows that a router has acknowledged.
        published: z.int(),
        // Rows that got no response, and were sent again.
        unanswered: z.int(),
        // Rows that are being sent.
        waiting: z.int(),
        // Rows that routers have reported as wrong.
        doubts: z.int(),
        // How many times this agent has read an app from its database to see whether the app's row must change.
        examined: z.int(),
        audits: z.int().optional().describe("Audits that have compared the whole index."),
        keepsSummary: z
          .boolean()
          .optional()
          .describe("Whether this agent is the publisher, or one of the next in line."),
      }),
    ),
  },
  confirmWithdrawals: {
    at: "POST /v1/border/withdrawals/confirm",
    summary: "Confirms that many apps are really gone, and withdraws them from the index.",
    right: "operate",
    isRepeatable: false,
    answer: named("Confirmed", () => z.object({ confirmed: z.int() })),
  },
  introduceRouters: {
    at: "POST /v1/border/routers",
    summary: "Receives the addresses of the running routers, for an agent that cannot reach any.",
    right: "member",
    guestsAt: "regional",
    isRepeatable: true,
    body: lazy(() => z.object({ global: z.array(z.string().max(TEXT_MAX)) })),
    answer: named("Routers", () => z.object({ global: strings() })),
  },
  reportDoubts: {
    at: "POST /v1/border/doubts",
    summary: "Receives a router's report of wrong index rows for this region.",
    right: "member",
    guestsAt: "regional",
    isRepeatable: true,
    body: lazy(() => {
      const wrongRow = z.object({ app: z.string().max(TEXT_MAX).nullable(), reason: z.string().max(TEXT_MAX) });
      return z.object({ rows: z.array(wrongRow).max(WRONG_ROWS_MAX) });
    }),
    answer: named("DoubtsTaken", () =>
      z.object({ taken: z.boolean().describe("True if this agent is the publisher, and will repair the rows.") }),
    ),
  },

  // Routers serve the remaining routes. Publishers write and audit the index through this first group.
  publish: {
    at: "POST /v1/placements",
    summary: "Receives a region's signed index rows.",
    ...FROM_PUBLISHERS,
    body: lazy(() =>
      z.strictObject({
        region: z.string().regex(REGION_NAME),
        generation: z.int().positive(),
        rows: z
          .array(z.unknown())
          .max(PUBLISHED_ROWS_MAX)
          .describe(
            "{app, class, high_water}. Rows are validated individually, so one invalid name does not block other apps.",
          ),
      }),
    ),
    answer: named("Published", () =>
      z.object({ written: z.int(), refused: z.array(z.object({ app: z.string(), reason: z.string() })).optional() }),
    ),
  },
  heartbeat: {
    at: "POST /v1/regions/:region",
    summary: "Receives a region's signed heartbeat.",
    ...FROM_PUBLISHERS,
    body: lazy(() =>
      z.strictObject({
        generation: z.int().positive(),
        // The timestamp of the region's latest change.
        high_water: sentStamp(),
        apis: z.array(z.unknown()).max(APIS_MAX),
        agents: z.int().nonnegative(),
        apps: z.int().nonnegative(),
        location: z.strictObject({ lat: z.number().min(-90).max(90), lon: z.number().min(-180).max(180) }).nullable(),
      }),
    ),
    answer: named("Heard", () =>
      z.object({
        written: z.int(),
        revoked: z.string().describe("A digest of the revoked hosts."),
        has_local_apps: z.literal(true).optional().describe("Set if the routers have local apps for a new region."),
      }),
    ),
  },
  listPlacements: {
    at: "GET /v1/placements",
    summary: "Lists a region's rows in the index, in pages.",
    right: "read",
    guestsAt: "global",
    query: {
      region: text("The region's name."),
      withdrawn: flag("The first page also lists withdrawn rows."),
      after: AFTER,
    },
    answer: indexPage,
  },
  sumPlacements: {
    at: "GET /v1/placements/sums",
    summary: "Returns a checksum for each part of a region's index rows, for its publisher's audit.",
    right: "read",
    guestsAt: "global",
    query: PARTS_QUERY,
    answer: named("IndexSums", () =>
      z.object({ rows: z.int(), sums: z.array(z.int().nullable()).describe("Null for a part that must be read.") }),
    ),
  },
  listPlacementParts: {
    at: "GET /v1/placements/parts",
    summary: "Lists a region's rows and withdrawn rows in some parts of the index, in pages that may be empty.",
    right: "read",
    guestsAt: "global",
    query: { ...PARTS_QUERY, wanted: text("The numbers of the parts, from 0, separated by dots."), after: AFTER },
    answer: indexPage,
  },

  // These routes inspect and control a router.
  getIndex: {
    at: "GET /v1/index",
    summary: "Counts the rows that this agent has written to the index.",
    right: "read",
    guestsAt: "global",
    answer: named("IndexCounts", () => z.object({ rows_written: z.int() })),
  },
  listRegions: {
    at: "GET /v1/regions",
    summary: "Lists every region with the age of its data.",
    right: "discover",
    guestsAt: "global",
    answer: named("Regions", () => {
      const region = z.object({
        region: z.string(),
        generation: z.int(),
        heartbeatMs: z.number(),
        apps: z.int(),
        apis: strings().describe("The URLs of some of the region's agents, with the publisher first."),
        solePublisherMs: z
          .int()
          .optional()
          .describe(
            "How long this router has had heartbeats from only that publisher, while it could reach most routers.",
          ),
        rival: z
          .string()
          .optional()
          .describe("Another agent whose heartbeats alternate with the publisher's, as in a network partition."),
        location: location().optional(),
        trusted: z.boolean().optional().describe("Whether this router has the region's CA."),
        ...regionHealth(),
      });
      // An agent that is cut off from its peers learns from this roll call which of them are still running.
      const roll = z
        .object({ nodes: strings(), isWhole: z.boolean().describe("False just after the router's start.") })
        .describe(
          "Sent only to workers: the agents of their region that have called this route in the last ten seconds.",
        );
      return z.object({ regions: z.array(region), roll: roll.optional() });
    }),
  },
  retireRegion: {
    at: "DELETE /v1/regions/:region",
    summary: "Removes a retired region and its apps from the index.",
    right: "operate",
    isRepeatable: true,
    answer: named("Retired", () => z.object({ region: z.string(), apps: z.int() })),
  },
  listMapQuarantine: {
    at: "GET /v1/map/quarantine",
    summary: "Lists the quarantined index rows, which lookups ignore, with the reasons.",
    right: "read",
    answer: named("MapQuarantine", () => z.object({ rows: z.array(quarantinedRow()) })),
  },
  retryMapQuarantine: {
    at: "POST /v1/map/quarantine/retry",
    summary: "Retries the quarantined rows.",
    right: "operate",
    isRepeatable: true,
    answer: retried,
  },
  getSwitches: {
    at: "GET /v1/switches",
    summary: "Shows what is switched off at this router.",
    right: "read",
    answer: switches,
  },
  setSwitches: {
    at: "PUT /v1/switches",
    summary: "Switches features, tables and origins off or on, at once. Restarts keep the setting.",
    right: "operate",
    worksDuringRestore: true,
    isRepeatable: true,
    body: lazy(() => z.strictObject(switchFields())),
    hint: `Send {"tables": [], "origins": [], "features": []}; the features are ${FEATURES.join(", ")}.`,
    answer: switches,
  },
});

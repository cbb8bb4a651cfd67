/**
 * Declares the API routes for service discovery, which say where an app runs now or ran earlier. A _machine_ is one
 * instance of an app, an _endpoint_ is the address of a machine that may receive traffic, and a _placement_ lists an
 * app's regions with their machines.
 *
 * Two tiers of agents serve the routes: workers (`regional`) and routers (`global`). The comments in the first route
 * explain the fields of a declaration.
 */
import { LOCAL_PATTERN, LOCAL_PATTERNS_MAX } from "@patina/endpoints";
import { z } from "zod";
import { AFTER, amount, CAUGHT_UP, flag, oneOf, text, texts, whole } from "../parameters.ts";
import { declare } from "../route.ts";
import { lazy, named } from "../schema.ts";
import { localApps, machineDescription } from "../shapes/health.ts";
import {
  availabilityFields,
  endpointList,
  instancesFields,
  keepAlive,
  localFlag,
  placement,
  result,
  watchLine,
} from "../shapes/placement.ts";
import { missingRegion, placementClass, row, strings, time } from "../shapes/values.ts";

/** The default (`usual`) and the largest number of machines in one page. */
export const INSTANCES_PAGE = { usual: 100, max: 10_000 } as const;
export const APPS_PAGE_MAX = 1000;
export const HISTORY_PAGE = { usual: 500, max: 10_000 } as const;

const NEAR = text(
  "Sorts by distance from this region, or from latitude,longitude. At a worker, the default is its own region. A local app's endpoints come only from this region.",
);
const REGIONS = text("Only these regions, separated by commas.");
const WAIT = text("The ACTOR_ID:VERSION of a write. The response is delayed until the region has that write.");
const WAIT_MS = amount("At a worker: how long to wait for the write in `wait`, in milliseconds.");
const MACHINES = whole(`The most machines to return. Default: ${INSTANCES_PAGE.usual}.`, 1, INSTANCES_PAGE.max);
const TIME = "A time with its zone, or an age such as 90s, 2h or 3d.";

const machineState = () => ({ state: z.string(), worker: z.string(), address: z.string(), ...machineDescription() });

/** The fields that say how complete a response from the history is. */
const historyEnd = () => {
  const gap = z.object({ from: time(), to: time() }).describe("A period in which the region's agent was not running.");
  return {
    regions: z.array(z.object({ region: z.string(), complete_since: time(), gaps: z.array(gap) })),
    missing: z.array(missingRegion()),
    more: z.boolean().describe("True if the list was truncated at the limit."),
  };
};

export const appRoutes = declare({
  getPlacement: {
    at: "GET /v1/apps/:app/placement",
    summary:
      "Resolves where an app runs now. A worker looks in other regions if its own region has no healthy machine.",
    right: "discover", // The permission that the caller needs.
    // The tier whose agents accept this request from members of other clusters. Here, a worker may ask a router.
    guestsAt: "global",
    query: {
      near: NEAR,
      regions: REGIONS,
      max_age: amount("Accepts cached answers up to this age in seconds, and nothing older."),
      require: oneOf("Accepts only live responses from the regions, and nothing from a cache.", "live"),
      wait: WAIT,
      wait_ms: WAIT_MS,
      everywhere: flag("At a worker: looks in all regions."),
    },
    answer: placement, // The schema of the response. A route that streams NDJSON has `lines` instead.
    // A field that only `answer` has. A client uses it to tell the 404 below from an error with the same status.
    knownBy: "result",
    // Further statuses that come with a normal response instead of an error.
    answers: { 404: "The app runs nowhere.", 503: "No region could answer for the app. Retry later." },
  },
  getEndpoints: {
    at: "GET /v1/apps/:app/endpoints",
    summary: "Lists an app's endpoints in all regions, from the agent's memory.",
    right: "discover",
    guestsAt: "global",
    query: {
      near: NEAR,
      regions: REGIONS,
      tag: texts("Only machines with these tags."),
      nearest: whole("Returns only this many machines, nearest first.", 1),
      max_age: amount(
        "Omits regions and lagging workers whose data is older than this many seconds. The result is `unknown` if no healthy machine is left. Use at least 2.",
      ),
    },
    headers: { "if-none-match": text("The ETag of the last list.") },
    answer: endpointList,
    knownBy: "result",
    answers: {
      304: "The list has not changed since that ETag. The header Patina-Age-Ms gives its age.",
      404: "The app runs nowhere.",
      503: "No region could answer for the app. Keep the last list, and retry.",
    },
  },
  getShares: {
    at: "GET /v1/apps/:app/shares",
    summary: "Shows how this agent divides a caller's traffic among an app's regions and machines, and why.",
    right: "discover",
    query: { near: NEAR, tag: texts("Only machines with these tags.") },
    answer: named("Shares", () => {
      const share = z.number().describe("The share of the traffic, from 0 to 1.");
      const counted = z.int().describe("The number of machines that are healthy, failing a check or unreachable.");
      const region = z.object({
        region: z.string(),
        passing: z.int(),
        counted,
        // The region's capacity slots. The more slots a region has, the greater its weight in the caller's traffic.
        seats: z.int(),
        share,
        why: z.string(),
      });
      const machine = z.object({ id: z.string(), region: z.string(), weight: z.number(), share });
      return z.object({
        app: z.string(),
        result: result(),
        complete: z.boolean(),
        local: localFlag(),
        regions: z.array(region),
        machines: z
          .array(machine)
          .describe("Up to 100 of the machines that receive traffic, beginning with one for each region and weight."),
      });
    }),
  },
  getLocalApps: {
    at: "GET /v1/local-apps",
    summary: "Lists the apps whose lookups stay in the caller's region, according to this cluster.",
    right: "read",
    guestsAt: "global",
    query: { changing: flag("Also lists the patterns that have just been added or removed.") },
    answer: localApps,
  },
  changeLocalApps: {
    at: "POST /v1/local-apps",
    summary: "Changes this cluster's local apps. Send the same request to every cluster.",
    right: "operate",
    isRepeatable: true,
    body: lazy(() => {
      const pattern = z.string().regex(LOCAL_PATTERN, "must have 1 to 255 characters, without commas or spaces");
      const patterns = z.array(pattern).max(LOCAL_PATTERNS_MAX).optional();
      return z.strictObject({ add: patterns, remove: patterns });
    }),
    answer: localApps,
  },
  watchApp: {
    at: "GET /v1/apps/:app/watch",
    summary: "Streams where an app runs, with every change.",
    right: "discover",
    guestsAt: "regional",
    query: {
      from: text("Resumes after the line with this token."),
      everywhere: flag("At a worker: watches all regions, as a router does."),
      near: NEAR,
      regions: text("Only endpoints in these regions, separated by commas."),
      tag: texts("Only endpoints with these tags."),
      ages: flag("In a watch of all regions: also send the list's age, after changes and every four seconds."),
      limit: MACHINES,
    },
    lines: watchLine,
    isEndless: true,
  },
  listInstances: {
    at: "GET /v1/apps/:app/instances",
    summary: "Lists an app's machines in this region, in pages.",
    right: "discover",
    guestsAt: "regional",
    query: { limit: MACHINES, after: AFTER, wait: WAIT, wait_ms: WAIT_MS },
    headers: CAUGHT_UP,
    answer: named("Instances", () =>
      z.object({
        app: z.string(),
        ...instancesFields(),
        next: z.string().nullable().optional(),
        waited: z
          .boolean()
          .optional()
          .describe("With `wait`: true if the write was made in this region, and has arrived."),
      }),
    ),
  },
  // The next two routes share a path. Workers serve `listRegionApps`, and routers serve `listIndexedApps`.
  listRegionApps: {
    at: "GET /v1/apps",
    summary: "Lists the apps of this region.",
    right: "discover",
    query: { count: flag("Only counts the apps, and leaves `apps` empty.") },
    answer: named("RegionApps", () =>
      z.object({
        region: z.string(),
        generation: z.int(),
        apps: z.array(z.object({ app: z.string(), class: placementClass() })),
        count: z.int().optional().describe("The number of apps, if `count` was requested."),
      }),
    ),
  },
  listIndexedApps: {
    at: "GET /v1/apps",
    summary: "Lists the indexed apps and their regions, in pages.",
    right: "discover",
    query: {
      limit: whole("The most apps per page.", 1, APPS_PAGE_MAX),
      after: AFTER,
      contains: text("Only apps whose name contains this text, ignoring case."),
    },
    answer: named("IndexedApps", () => {
      const regions = z.array(z.object({ region: z.string(), class: placementClass() }));
      return z.object({
        total: z.int(),
        apps: z.array(z.object({ app: z.string(), regions })),
        next: z.string().nullable(),
      });
    }),
  },
  followCatalog: {
    at: "GET /v1/catalog",
    summary: "Streams the machines of all apps of this region, with every change.",
    right: "discover",
    guestsAt: "regional",
    lines: named("CatalogLine", () =>
      z.union([
        z.object({ generation: z.int() }).describe("The first line."),
        z.object({
          app: z.string(),
          instances: z.array(row()).optional().describe("Absent for an app that is gone."),
          left_out: z.int().optional(),
          ...availabilityFields(),
        }),
        z.object({ synced: z.literal(true) }).describe("Every app has been sent once."),
        z
          .object({ age_ms: z.number() })
          .describe("Repeated while any app may be out of date, and then sent once with 0."),
        keepAlive(),
      ]),
    ),
    isEndless: true,
  },
  getHistory: {
    at: "GET /v1/apps/:app/history",
    summary: "Lists the changes of an app's machines, the newest first. The last line says what is missing.",
    right: "read",
    guestsAt: "regional",
    query: {
      since: text(`${TIME} Default: 2h.`),
      until: text(TIME),
      limit: whole(`The most changes to return. Default: ${HISTORY_PAGE.usual}.`, 1, HISTORY_PAGE.max),
    },
    lines: named("HistoryLine", () => {
      const weight = z.number().optional().describe("Absent if it is 1, or if 0.5.0 or earlier recorded the change.");
      const state = z.object({ ...machineState(), weight }).nullable();
      const change = z
        .string()
        .describe("The new state, `moved` (the address, worker or weight changed) or `removed`.");
      return z.union([
        z.object({ at: time(), region: z.string(), id: z.string(), change, from: state, to: state }),
        z.object({ end: z.object(historyEnd()) }),
      ]);
    }),
  },
  getPastMachines: {
    at: "GET /v1/apps/:app/history/machines",
    summary: "Lists an app's machines as they were at a given time.",
    right: "read",
    guestsAt: "regional",
    query: { at: text(TIME) },
    answer: named("PastMachines", () =>
      z.object({
        at: time(),
        complete: z.boolean().describe("False if a region is missing, had a gap at that time, or has more machines."),
        machines: z.array(z.object({ region: z.string(), id: z.string(), ...machineState() })),
        ...historyEnd(),
      }),
    ),
  },
  listPrometheusTargets: {
    at: "GET /v1/discovery/prometheus",
    summary: "Lists machines as targets for Prometheus' http_sd.",
    right: "discover",
    query: {
      app: texts("Only these apps."),
      region: texts("Only these regions."),
      port: whole("Replaces the machines' ports.", 1, 65_535),
      all: flag("Also lists stopped machines, and machines whose worker is down."),
    },
    answer: () => z.array(targetGroup()),
  },
  relayConsul: {
    at: "GET /v1/consul",
    summary: "Serves one read request of Consul's API, which `patina register --consul` forwards here.",
    right: "read",
    guestsAt: "global",
    query: { request: text("The path and query of Consul's request.") },
    answer: named("ConsulAnswer", () =>
      z.object({ status: z.int(), headers: z.record(z.string(), z.string()), body: z.string() }),
    ),
  },
});

const targetGroup = named("TargetGroup", () =>
  z.object({ targets: strings(), labels: z.record(z.string(), z.string()) }),
);

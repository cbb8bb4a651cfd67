/**
 * Declares the API routes that report the health of apps and of workers (nodes), for commands and the dashboard. A
 * router (a global index server) answers for the whole fleet by asking an agent in each region. The routes that it
 * calls for this have `guestsAt: "regional"`, which makes regional agents admit members of other clusters.
 *
 * In a declaration, `right` is the permission that the caller needs, and `answer` is the schema of the response. The
 * API calls an app `hurt` if it is down or degraded, and `emptied` if it has recently lost its last endpoint.
 */
import { HOST_STATES, type HostState } from "@patina/endpoints";
import { APP_STATES, IMPAIRED_APPS_MAX } from "@patina/health";
import { z } from "zod";
import { flag, oneOf, text, whole } from "../parameters.ts";
import { declare } from "../route.ts";
import { named } from "../schema.ts";
import {
  emptiedApp,
  hurtApps,
  impairedApp,
  localApps,
  exampleMachine,
  machineCounts,
  machineDescription,
  severity,
} from "../shapes/health.ts";
import { strings } from "../shapes/values.ts";

/** The most unhealthy apps that a region lists. Beyond this, counts are shown as "at least". */
export const UNHEALTHY_APPS_MAX = 20_000;
export const EMPTIED_APPS_MAX = 20_000;
export const HEALTH_PAGE_MAX = 1000;
/** `hurt` is an alias of `unhealthy`. */
export const HEALTH_FILTERS = ["down", "unhealthy", "hurt", "emptied"] as const;
/** The groups in which apps are listed by default, in order. Each group is sorted by name. */
export const HEALTH_GROUPS = ["down", "degraded", "other"] as const;

const workerReport = named("WorkerReport", () => {
  const host = z.object({
    node: z.string(),
    state: z.enum(Object.keys(HOST_STATES) as HostState[]),
    forMs: z.number().nullable().describe("How long the host's agent has been running, or has been unreachable."),
    api: z.string().nullable(),
    version: z.string().nullable().describe("Null if its agent does not answer."),
  });
  const machine = z.object({
    id: z.string(),
    app: z.string(),
    address: z.string(),
    standing: z.string().describe("`passing`, `idle`, or the reason why the machine gets no traffic."),
    ...machineDescription(),
  });
  return z.object({
    region: z.string(),
    worker: z.string(),
    hosts: z.array(host).describe("Every host that has had this name, the running one first."),
    reasons: strings().describe("Why the worker's agent is not ready."),
    findings: z.array(z.object({ name: z.string(), severity: severity(), text: z.string() })),
    machines: z.array(machine),
    leftOut: z.int().describe("The number of machines that are not listed."),
  });
});

export const healthRoutes = declare({
  listAppHealth: {
    at: "GET /v1/overview/apps",
    summary: "Lists the indexed apps with their health, the worst first, in pages.",
    right: "discover",
    query: {
      health: oneOf(
        "Only apps that are down, that are down or degraded (`unhealthy` or `hurt`), or that have just lost their last endpoint.",
        ...HEALTH_FILTERS,
      ),
      contains: text("Only apps whose name contains this text, ignoring case."),
      app: text("Only this app."),
      order: oneOf("`health` puts the least healthy apps first, and `name` sorts by name.", "health", "name"),
      limit: whole("The most apps per page.", 1, HEALTH_PAGE_MAX),
      after: text(
        "The last app of the previous page. If health changes between pages, only `order=name` lists every app exactly once.",
      ),
      group: oneOf(
        "The value of `nextGroup` from the previous page. Send it with `after`, so that only apps whose own health changes can be skipped or repeated.",
        ...HEALTH_GROUPS,
      ),
    },
    answer: named("AppHealth", () => {
      const cause = z.string().optional().describe("Why the app has no healthy machine in this region.");
      const machines = machineCounts()
        .optional()
        .describe("Present if the region reports failing or unreachable machines.");
      const example = exampleMachine().optional().describe("One of the machines that count as failing.");
      const local = z.literal(true).optional().describe("The region's clients get only its own machines of the app.");
      const regions = z.array(z.object({ region: z.string(), class: z.string(), cause, machines, example, local }));
      return z.object({
        total: z.int(),
        hurt: hurtApps(),
        apps: z.array(
          z.object({ app: z.string(), health: z.enum(APP_STATES), regions, emptied: emptiedApp().optional() }),
        ),
        next: z.string().nullable(),
        nextGroup: z
          .enum(HEALTH_GROUPS)
          .optional()
          .describe(
            "The `group` for the next page. Missing on the last page, and with `order=name` or `health=emptied`.",
          ),
      });
    }),
  },
  listHurtApps: {
    at: "GET /v1/overview/hurt-apps",
    summary: "Lists this region's apps that should be running, but have no healthy machine.",
    right: "read",
    guestsAt: "regional",
    query: { own: flag("Counts at this agent, instead of asking the region's coordinator.") },
    answer: named("RegionHurtApps", () =>
      z.object({
        byCause: z.record(z.string(), strings()).describe(`Up to ${UNHEALTHY_APPS_MAX} apps in all.`),
        isWhole: z.boolean().describe("False if the list was truncated, or if the agent is still counting."),
        impaired: z
          .array(impairedApp())
          .optional()
          .describe(`Up to ${IMPAIRED_APPS_MAX} apps that have failing or unreachable machines.`),
        localApps: localApps().optional().describe("The region's local apps, which no other region can serve."),
      }),
    ),
  },
  listEmptiedApps: {
    at: "GET /v1/overview/emptied-apps",
    summary: "Lists the apps that have lost their last endpoint in this region in the past 15 minutes.",
    right: "read",
    guestsAt: "regional",
    answer: named("RegionEmptiedApps", () =>
      z.object({
        apps: z.array(emptiedApp()).describe(`Up to ${EMPTIED_APPS_MAX} apps.`),
        isWhole: z.boolean().describe("False if the list was truncated, or if there were too many changes to read."),
        limitation: z.string().optional().describe("Why the history cannot show every such app."),
        coveredMs: z.number().describe("How much of the 15 minutes this agent's history covers."),
      }),
    ),
  },
  findWorkers: {
    at: "GET /v1/overview/workers",
    summary: "Finds workers of all regions by a part of their name.",
    right: "read",
    query: { contains: text("The text that the name must contain, ignoring case.") },
    answer: named("FoundWorkers", () =>
      z.object({
        workers: z.array(z.object({ region: z.string(), worker: z.string(), state: z.string() })),
        missing: strings().describe("Regions that have not answered."),
      }),
    ),
  },
  // A regional agent serves this report about a worker of its own region. The next route offers it for any region.
  getWorkerReport: {
    at: "GET /v1/overview/workers/:name",
    summary: "Shows a worker's hosts, findings and machines.",
    right: "read",
    guestsAt: "regional",
    answer: workerReport,
  },
  getWorkerOverview: {
    at: "GET /v1/regions/:region/workers/:name",
    summary: "Shows the hosts, findings and machines of a region's worker.",
    right: "read",
    answer: workerReport,
  },
});

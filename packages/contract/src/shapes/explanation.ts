/**
 * The API schemas behind `patina apps explain`, which shows why a lookup of an app gives its result. A region describes
 * the app's machines and what it has published. A router adds its own rows of the index, the global table of which
 * regions run each app. An app's `class` in a region is `serving` if it has a started machine there, or else `standby`.
 */
import { z } from "zod";
import { named } from "../schema.js";
import { result } from "./placement.js";
import { indexGrade, missingRegion, NEWER, placementClass, stamp, strings } from "./values.js";

/** A router's explanation, which includes those of the regions. */
export const explanation = named("Explanation", () => {
  // A stored row's timestamp in milliseconds, the database that wrote it, and the number of that transaction.
  const stored = { high_water_ms: z.number(), origin: z.string(), version: z.int() };
  const router = z.object({
    node: z.string(),
    // Whether the router has caught up with the other routers, and how many of them it reaches.
    synced: z.boolean(),
    peers: z.int(),
    // `index` has the app's stored rows, and `map` the router's in-memory version of them.
    index: z.array(z.object({ region: z.string(), class: z.string(), ...indexRow(), ...stored })),
    map: z.array(z.object({ region: z.string(), class: placementClass(), ...indexRow() })),
    // The regions that a lookup of the app would ask.
    asks: strings(),
    quarantine: z.array(quarantinedRow()),
  });
  const region = z.object({
    region: z.string(),
    // Increases each time that the region is restored from a backup.
    generation: z.int().nullable(),
    ...regionHealth(),
    // The region's own explanation.
    says: regionExplanation().nullable(),
    problem: z.string().optional().describe("Why the region could not be asked."),
  });
  // What a lookup of the app returns, and the regions that are missing from that result.
  const verdict = z.object({ result: result(), complete: z.boolean(), missing: z.array(missingRegion()) });
  return z.object({ app: z.string(), verdict, router, regions: z.array(region) });
});

/** One regional agent's explanation. `NEWER` is the standard note for a field that earlier releases do not send. */
export const regionExplanation = named("RegionExplanation", () =>
  z.object({
    region: z.string(),
    generation: z.int(),
    node: z.string(),
    class: z.enum(["serving", "standby", "unreadable"]).nullable(),
    machines: z.int(),
    // How many of the machines get no traffic.
    not_passing: z.int().optional().describe(NEWER),
    not_passing_machines: z.array(excludedMachine()).optional(),
    leases: z
      .array(z.object({ prefix: z.string(), holder: z.enum(["registrar", "scheduler", "kubernetes"]) }))
      .optional()
      .describe(`Who reports on the machines whose ids begin with each prefix. ${NEWER}`),
    app_column: z.string().optional().describe("The column that names the app, if it is the same in all tables."),
    started_state: z
      .string()
      .nullable()
      .optional()
      .describe(`The state that receives traffic; null if any does. ${NEWER}`),
    // The timestamp of the latest change to the app's rows.
    high_water: stamp(),
    // The class that the region has published to the index.
    advertised: placementClass().nullable(),
    problem: z.string().optional().describe("Why the app cannot be published."),
    // Whether this agent is the one that publishes the region's apps.
    publishes: z.boolean(),
    // How many of the region's index rows routers have reported as wrong.
    doubts: z.int(),
    // Whether this agent has caught up with its peers, and how many of them it reaches.
    synced: z.boolean(),
    peers: z.int(),
    // The gaps in the transactions that it has received.
    gaps: z.int(),
    // How many replicated changes it could not apply, and the reasons that concern this app.
    quarantined: z.int(),
    quarantine_reasons: strings().optional(),
    // The latest timestamp in its whole database.
    hlc: stamp(),
  }),
);

const excludedMachine = () =>
  z.object({
    id: z.string(),
    why: z.string(),
    cause: z.string().optional().describe("A code such as `drained`. Missing if the machine is not meant to serve."),
    worker: z.string().optional(),
    address: z.string().optional(),
  });

/** The state of a router's contact with a region. */
export const regionHealth = () => ({
  grade: indexGrade(),
  ageMs: z.number().describe("The time since the region's last heartbeat."),
  rttMs: z.number().nullable(),
  circuit: z.enum(["open", "closed"]).describe("`open`: this router does not reach the region."),
});

/** The version of an index row: its region's generation, and the timestamp of the latest change to the app's data. */
export const indexRow = () => ({ generation: z.int(), high_water: stamp() });

/** An index row that the router has set aside, and that lookups ignore. */
export const quarantinedRow = named("QuarantinedRow", () =>
  z.object({
    table: z.string(),
    app: z.string().nullable(),
    region: z.string(),
    reason: z.string(),
    origin: z.string(),
    since_ms: z.number(),
    // Whether lookups use the row's last valid version meanwhile.
    serves_last_good: z.boolean(),
  }),
);

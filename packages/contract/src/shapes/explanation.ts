/**
 * The API schemas behind `patina apps explain`, which shows why a lookup of an app gives its result. A region describes
 * the app's machines and what it has published. A router adds its own rows of the index, the global table of which
 * regions run each app. An app's `class` in a region is `serving` if it has a started machine there, or else `standby`.
 */
import { z } from "zod";
import { named } from "../schema.ts";
import { machineDescription } from "./health.ts";
import { result } from "./placement.ts";
import { indexGrade, missingRegion, placementClass, stamp, strings } from "./values.ts";

/** A router's explanation, which includes each region's explanation. */
export const explanation = named("Explanation", () => {
  // `high_water_ms` is the row's timestamp. The database `origin` wrote the row, in its transaction number `version`.
  const stored = { high_water_ms: z.number(), origin: z.string(), version: z.int() };
  const router = z.object({
    node: z.string(),
    // Whether this router has caught up with the other routers.
    synced: z.boolean(),
    // How many other routers it reaches.
    peers: z.int(),
    // The app's index rows in the router's database.
    index: z.array(z.object({ region: z.string(), class: z.string(), ...indexRow(), ...stored })),
    // The app's index rows in the router's memory.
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

/** One regional agent's explanation. */
export const regionExplanation = named("RegionExplanation", () =>
  z.object({
    region: z.string(),
    generation: z.int(),
    node: z.string(),
    class: z.enum(["serving", "standby", "unreadable"]).nullable(),
    machines: z.int(),
    local: z.literal(true).optional().describe("Set if this region treats the app as local."),
    // How many of the machines get no traffic.
    not_passing: z.int().optional(),
    not_passing_machines: z.array(excludedMachine()).optional(),
    descriptions: z
      .array(z.object({ id: z.string(), ...machineDescription() }))
      .optional()
      .describe("The status of each machine in `not_passing_machines`, and of up to 100 other containers."),
    zero_weights: strings()
      .optional()
      .describe("Up to 100 machines whose stored weight is 0 or less, and therefore counts as 1."),
    unreachable_workers: strings()
      .optional()
      .describe("The app's workers that this agent cannot reach, but does not count as down."),
    leases: z
      .array(z.object({ prefix: z.string(), holder: z.enum(["registrar", "scheduler", "kubernetes"]) }))
      .optional()
      .describe("Who reports on the machines whose ids begin with each prefix."),
    app_column: z.string().optional().describe("The column that names the app, if it is the same in all tables."),
    started_state: z.string().nullable().optional().describe("The state that receives traffic; null if any does."),
    // The timestamp of the latest change to the app's rows.
    high_water: stamp(),
    // The class that the region has published to the index.
    advertised: placementClass().nullable(),
    problem: z.string().optional().describe("Why the app cannot be published."),
    // Whether this agent is the region's publisher.
    publishes: z.boolean(),
    // The number of index rows that routers have reported as wrong.
    doubts: z.int(),
    // Whether this agent has caught up with its peers.
    synced: z.boolean(),
    // How many peers this agent reaches.
    peers: z.int(),
    // The number of gaps in the sequences of transactions that this agent has received.
    gaps: z.int(),
    // How many replicated changes this agent could not apply.
    quarantined: z.int(),
    // Why changes could not be applied, as far as they concern this app.
    quarantine_reasons: strings().optional(),
    // The latest timestamp in this agent's whole database.
    hlc: stamp(),
  }),
);

/** A machine that gets no traffic, with the reason. */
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

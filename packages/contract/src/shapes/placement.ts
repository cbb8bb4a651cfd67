/**
 * The API schemas of the responses that say where an app runs. `/placement` returns the app's regions with the rows of
 * their machines (service instances), `/endpoints` returns only the addresses to connect to, and a watch streams the
 * changes line by line. The descriptions appear in the OpenAPI document.
 *
 * A lookup first reads the global _index_, which lists only the app's regions, and then asks those regions for their
 * machines. A region may be unreachable, so each response also says how complete and how old it is.
 */
import { type Endpoint, ENDPOINT_FIELDS, type Field, type FieldKinds } from "@patina/endpoints";
import { z } from "zod";
import { named } from "../schema.ts";
import { missingRegion, placementClass, row, strings } from "./values.ts";

/**
 * A reason that keeps all of a worker's machines out of endpoint lists. `Bar` is its released name in the OpenAPI
 * document.
 */
export const exclusion = named("Bar", () => z.enum(["removed", "drained", "shut-down", "evicted", "left", "renamed"]));

const out = named("Out", () =>
  z
    .object({
      drained: z.literal(true).optional().describe("The whole region is drained."),
      workers: z
        .record(z.string(), exclusion())
        .optional()
        .describe("Workers whose machines are excluded from all endpoint lists."),
      registrars: strings()
        .optional()
        .describe("The id prefixes of the machines whose registrar's or scheduler's lease has expired."),
      former: z
        .record(z.string(), z.record(z.string(), z.literal(true)))
        .optional()
        .describe("By worker, the ids of machines that came from a former host of that name, or are in `reused`."),
      reused: z
        .record(z.string(), z.record(z.string(), z.string()))
        .optional()
        .describe("By dead worker and machine id, the running worker that has taken over the machine's address."),
      departed: strings().optional().describe("Workers that have been unreachable for over an hour."),
      unconfirmed: z
        .record(z.string(), z.string())
        .optional()
        .describe(
          "Running workers that are avoided in favour of the region's other machines, each with the cause: `late`, `returning` or `flapping`.",
        ),
      suspected: strings()
        .optional()
        .describe("Workers that are avoided in the same way because they have just stopped responding."),
      unreached: strings()
        .optional()
        .describe(
          "Workers that are avoided because an agent without a majority cannot reach them. Their traffic stays in the region.",
        ),
      checks: z
        .record(z.string(), z.string())
        .optional()
        .describe("By id, the failed check of a stopped machine, without the check's output."),
    })
    .describe("Why machines get no traffic. `endpoints` takes it into account."),
);

/**
 * Regions share no transaction, so a lookup could find a machine twice, or not at all, while it moves from iad to fra.
 * Each region therefore keeps a note of the move: iad records `leaving` and later `gone`, and fra records `here`.
 */
export const moveNoteFields = () => ({
  // Rises with each move of this machine id. The note with the highest number decides which region's row counts.
  number: z.int().positive(),
  state: z.enum(["leaving", "gone", "here"]),
  region: z.string().min(1).describe("The destination, or for `here` the source."),
  // In a `gone` note: a copy of the machine's row at the destination.
  row: row().optional(),
  // When the machine's first move began. It tells apart two machines that have had the same id.
  life: z.int().optional(),
  // The region in which the first move began.
  origin: z.string().min(1).optional(),
  // Set while the move is unfinished.
  open: z.literal(true).optional(),
  // When the machine was restored from the copy in `row`. Set only if the destination had lost the machine.
  copied: z.int().optional(),
});

/** A move note in a response. `late` is set once the global index has had time to list the move's destination. */
export const moveNote = named("MoveNote", () => z.object({ ...moveNoteFields(), late: z.literal(true).optional() }));

/** The fields that accompany an app's rows, and determine which of its machines may be used. */
export const availabilityFields = () => ({
  hosts: z
    .record(z.string(), z.record(z.string(), z.enum(["dead", "left"])))
    .optional()
    .describe(
      "The workers that are down or drained, grouped by the column that names them. `endpoints` takes them into account.",
    ),
  out: out().optional(),
  moves: z
    .record(z.string(), moveNote())
    .optional()
    .describe("Machines that moved from or to another region, by id. `endpoints` lists each of them once."),
});

const placedRegion = named("PlacedRegion", () =>
  z.object({
    region: z.string(),
    class: placementClass().optional().describe("From the index; absent when only the region reports the app."),
    grade: z.enum(["live", "fresh", "stale", "expired"]),
    ageMs: z.int().min(0).describe("The age of the data, rounded up. It is 0 if the region has just confirmed it."),
    source: z
      .enum(["region", "kept", "index"])
      .describe("The source: the region now, an earlier answer of the region, or the index."),
    instances: z.array(row()).describe("The region's rows, started machines first; empty if the source is the index."),
    leftOut: z
      .int()
      .positive()
      .optional()
      .describe(
        "The number of machines that were omitted. `/instances` at one of the region's agents lists them in pages.",
      ),
    shortened: z
      .literal(true)
      .optional()
      .describe(
        "The rows lack long values or some columns, since the app is too large. `/instances` at one of its agents has them.",
      ),
    ...availabilityFields(),
    lateWorkers: strings()
      .optional()
      .describe("Workers whose writes arrive late. At `/endpoints`, `max_age` leaves out their machines."),
    contact: z
      .enum(["lost", "returning"])
      .optional()
      .describe(
        "`lost`: unreachable for 10 s. `returning`: reachable again for less than a minute. Both rank behind live regions.",
      ),
    minority: z
      .literal(true)
      .optional()
      .describe(
        "Less than half of the region's agents are left. It keeps its rank although `contact` says `returning`, and excess traffic spills to other regions.",
      ),
    nearerThan: strings()
      .optional()
      .describe("Regions that rank before this one, although the router finds it nearer."),
    note: z.string().optional().describe("A limitation of this part of the answer."),
  }),
);

/** The schema for each kind of value in `ENDPOINT_FIELDS`, the table that defines an endpoint's fields. */
const KINDS: { readonly [Kind in keyof FieldKinds]: () => z.ZodType<FieldKinds[Kind]> } = {
  text: () => z.string(),
  texts: strings,
  whole: () => z.int(),
  number: () => z.number(),
  health: () => z.enum(["passing", "critical"]),
};

const endpoint = named("Endpoint", () => {
  const fields = Object.entries<Field>(ENDPOINT_FIELDS).map(([name, { kind, isRequired, about }]) => {
    const value: z.ZodType = KINDS[kind]();
    return [name, (isRequired === true ? value : value.optional()).describe(about)] as const;
  });
  // The cast is safe, because the type `Endpoint` is derived from the same table.
  return z.object(Object.fromEntries(fields)) as z.ZodType as z.ZodType<Endpoint, Endpoint>;
});

export const result = named("Result", () =>
  z.enum(["found", "absent", "unknown"]).describe("`absent` is certain. After `unknown`, retry."),
);

export const localFlag = () =>
  z.literal(true).optional().describe("Set for a local app, whose endpoints come only from the caller's region.");

export const placement = named("Placement", () =>
  z.object({
    app: z.string(),
    result: result(),
    complete: z.boolean().describe("Every region that may have the app has answered, or is known not to have it."),
    regions: z.array(placedRegion()).describe("Regions that answered for themselves come first, sorted by distance."),
    missing: z
      .array(missingRegion())
      .describe("Regions that did not answer. `regions` may list them too, from the index."),
    local: localFlag(),
    endpoints: z
      .array(endpoint())
      .optional()
      .describe("Where to connect: the healthy machines. Absent if no region has reported its machines."),
    hasWaited: z.boolean().optional().describe("With `wait`: whether a region with that write has answered."),
  }),
);

export const endpointList = named("EndpointList", () =>
  z.object({
    app: z.string(),
    result: result(),
    complete: z.boolean().describe("Whether changes are arriving from every region that has the app."),
    local: localFlag(),
    endpoints: z
      .array(endpoint())
      .optional()
      .describe("Where to connect, the nearest region first. Absent if the result is `unknown`."),
    missing: z
      .array(missingRegion())
      .optional()
      .describe("Regions that do not answer. Their last known machines may still be listed."),
    ageMs: z.int().min(0).describe("The list has every change that is older than this."),
  }),
);

/** The fields with which a regional agent reports an app's machines in its own region. */
export const instancesFields = () => ({
  region: z.string(),
  generation: z.int(),
  class: placementClass(),
  age_ms: z
    .number()
    .describe("This agent has all changes of the app that are older than this. It is 0 if the agent is up to date."),
  machines: z.array(row()).describe("Started machines come first."),
  left_out: z.int().optional(),
  ...availabilityFields(),
});

export const keepAlive = named("KeepAlive", () => z.strictObject({}).describe("Keeps a quiet stream open."));

export const watchLine = named("WatchLine", () => {
  // These fields describe the watch's state after a change.
  const after = {
    token: z.string().describe("Pass it as `from` to resume the watch after this line."),
    endpoints: z
      .array(endpoint())
      .optional()
      .describe("As at `/endpoints`, but a lost region is omitted while a live one is listed."),
    complete: z.boolean().optional().describe("As at `/endpoints`."),
  };
  const snapshot = z.object({
    app: z.string(),
    regions: z.array(placedRegion()).describe("The nearest first."),
    endpoints: after.endpoints,
    complete: after.complete,
    missing: z.array(missingRegion()).optional().describe("Only if no region could say where the app is."),
  });
  return z.union([
    z.object({ snapshot, token: after.token }),
    z
      .object({ region: placedRegion(), ...after })
      .describe(
        "The new state of one region. If the region is new, append it. A snapshot follows if that gives the wrong order.",
      ),
    z.object({ gone: z.string(), ...after }).describe("This region no longer has the app."),
    z.object({ lagged: z.int() }).describe("The number of changes that the client has missed. A snapshot follows."),
    z.object({ reset: z.string() }).describe("`from` is unknown here. A snapshot follows."),
    z
      .object({ ageMs: z.number().optional(), openMs: z.int() })
      .describe("Only with `ages`: the age of the list as at `/endpoints`, and the time since the request arrived."),
    z
      .object({ ...instancesFields(), class: placementClass().nullable(), age_ms: z.number().optional() })
      .describe("The only form at a worker without `everywhere`: the app in its region."),
    keepAlive(),
  ]);
});

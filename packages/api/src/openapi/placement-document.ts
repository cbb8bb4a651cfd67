/** The schema of a placement in `/v1/openapi.json`. */
import { z } from "zod";

const age = z
  .int()
  .min(0)
  .describe("The age of this information in milliseconds, rounded up. 0 if the region has just confirmed it.");

const placedRegion = z.strictObject({
  region: z.string(),
  class: z
    .enum(["serving", "standby"])
    .optional()
    .describe("From the index; absent when only the region reports the app."),
  grade: z.enum(["live", "fresh", "stale", "expired"]),
  ageMs: age,
  source: z
    .enum(["region", "kept", "index"])
    .describe("The source: the region now, an earlier answer of the region, or the index."),
  instances: z
    .array(z.record(z.string(), z.unknown()))
    .describe("The region's rows, started machines first; empty if the source is the index."),
  leftOut: z
    .number()
    .int()
    .positive()
    .optional()
    .describe(
      "Further machines of the region. `GET /v1/apps/{app}/instances` at one of its agents lists them in pages.",
    ),
  hosts: z
    .record(z.string(), z.record(z.string(), z.enum(["dead", "left"])))
    .optional()
    .describe("By column, the workers in it that are down or drained. `endpoints` takes them into account."),
  out: z
    .strictObject({
      drained: z.literal(true).optional().describe("The whole region is drained."),
      workers: z
        .record(z.string(), z.enum(["removed", "drained", "shut-down", "evicted", "left", "renamed"]))
        .optional()
        .describe("Workers whose machines are in no list."),
      registrars: z.array(z.string()).optional().describe("Silent registrars, as the beginnings of their rows' ids."),
      checks: z.record(z.string(), z.string()).optional().describe("By id, the failed check of a stopped machine."),
    })
    .optional()
    .describe("Why machines get no traffic. `endpoints` takes it into account."),
  moves: z
    .record(z.string(), z.record(z.string(), z.unknown()))
    .optional()
    .describe("Machines that moved from or to another region, by id. `endpoints` lists each of them once."),
  note: z.string().optional().describe("A limitation of this part of the answer."),
});

const endpoint = z.strictObject({
  id: z.string().describe("The machine's id, or else its address."),
  region: z.string(),
  host: z.string().describe("An IP address or a host name."),
  port: z.number().int().optional(),
  worker: z.string().optional(),
  health: z.enum(["passing", "critical"]).describe("`critical`: the machine's worker or registrar is silent."),
});

export const placementDocument = z.strictObject({
  app: z.string(),
  result: z.enum(["found", "absent", "unknown"]).describe("`absent` is certain. After `unknown`, retry."),
  complete: z
    .boolean()
    .describe("Whether every region that may have the app has answered, or is known not to have it."),
  regions: z.array(placedRegion).describe("Regions that answered for themselves come first, sorted by distance."),
  missing: z
    .array(z.strictObject({ region: z.string(), reason: z.string() }))
    .describe("Regions that did not answer. `regions` may list them too, from the index."),
  endpoints: z
    .array(endpoint)
    .optional()
    .describe(
      "Where to connect: the started machines whose workers run, or all started machines if no worker runs. Absent if no region has told its machines.",
    ),
  hasWaited: z.boolean().optional().describe("With `wait`: whether a region with that write has answered."),
});

export const endpointsDocument = z.strictObject({
  app: z.string(),
  result: placementDocument.shape.result,
  complete: z.boolean().describe("Whether every region that has the app sends its changes."),
  endpoints: z
    .array(endpoint.extend({ tags: z.array(z.string()).optional() }))
    .optional()
    .describe("Where to connect, the nearest region first. Absent if the result is `unknown`."),
  missing: z
    .array(z.strictObject({ region: z.string(), reason: z.string() }))
    .optional()
    .describe("Regions that do not answer. Their last known machines may still be listed."),
  ageMs: z.int().min(0).describe("The list has every change that is older than this."),
});

/**
 * The schema of the configuration that regional agents and routers have in common. Each tier extends it with its own
 * sections. Every key is declared with its validation, its default and a description for the configuration reference.
 */
import { defaultEndpointRules } from "@patina/endpoints";
import { checkpointConfigSchema } from "@patina/backup";
import { z } from "zod";
import { apiSection, gossipSection } from "./network-sections.ts";

/** A fixed token, written in the configuration, that admits clients to one listener. */
export const listenerTokenSchema = z
  .string()
  .regex(/^[\x21-\x7e]{1,1024}$/, "must be 1 to 1,024 ASCII characters without spaces");

/** The `[endpoints]` section of both tiers. It says which machines are endpoints if a table has non-default columns. */
export const endpointsConfigSchema = z.strictObject({
  address_column: z
    .string()
    .min(1)
    .default(defaultEndpointRules.addressColumn)
    .describe("The column with a machine's `HOST` or `HOST:PORT`. Give routers and workers the same one."),
  only: z
    .record(z.string(), z.string())
    .default({ ...defaultEndpointRules.only })
    .describe("The values that columns must have. A machine with another value is not an endpoint."),
  spill: z
    .boolean()
    .default(false)
    .describe(
      "If less than half of an app's machines in a region are healthy, sends part of the traffic to the next regions. This can also spread an overload.",
    ),
});

/** Milliseconds, up to a day. */
const milliseconds = z.number().int().positive().max(86_400_000);

export const agentConfigSchema = z.strictObject({
  node_dir: z
    .string()
    .min(1)
    .describe("The data directory. A restore replaces it by rename, so it must not be a mount point."),
  worker: z
    .string()
    .min(1)
    .max(255)
    .optional()
    .describe(
      "This host's worker name, as it appears in owner columns. On a router, the name that commands and the dashboard show. Default: the node's id.",
    ),
  cluster: z
    .strictObject({
      name: z
        .string()
        .regex(/^[a-z0-9][a-z0-9-]{0,62}$/, "must be lower-case letters, digits and dashes")
        .describe("The region's name, or `global`: lower-case letters, digits and dashes."),
    })
    .describe("The cluster that this agent belongs to."),
  gossip: gossipSection.describe("Membership and replication within the cluster."),
  api: apiSection.describe("The HTTP API."),
  schema: z
    .strictObject({
      paths: z
        .array(z.string())
        .min(1)
        .describe(
          "SQL files, or directories of them. They are used until `patina schema apply FILE --region REGION` gives the cluster a schema.",
        ),
    })
    .optional()
    .describe("The region's tables. Without this section, the region has Patina's built-in table `machines`."),
  checkpoint: checkpointConfigSchema
    .optional()
    .describe("Checkpoints in an object store. Without this section, the agent takes none."),
  query: z
    .strictObject({
      deadline_ms: milliseconds
        .default(10_000)
        .describe("Cancels a query after this time, including its wait for a process."),
      readers: z
        .number()
        .int()
        .min(1)
        .max(64)
        .default(2)
        .describe(
          "The number of processes that run queries, per listener. If all are busy, one more may start for a caller that has no query running.",
        ),
      write_deadline_ms: milliseconds
        .default(5000)
        .describe("Cancels a costly transaction after this time. The agent's other writes wait meanwhile."),
      memory_mib: z
        .number()
        .int()
        .min(64)
        .max(65_536)
        .optional()
        .describe(
          "The memory limit of each process that runs SQL. Default: 256, or 1,024 for live queries, but at most a quarter of the host's or container's memory.",
        ),
    })
    .prefault({})
    .describe("Limits of users' SQL."),
  watchdog: z
    .strictObject({
      abort_after_ms: milliseconds
        .min(1000)
        .default(60_000)
        .describe(
          "If the main thread is blocked for this long, the agent writes a diagnostic file and exits, so that its supervisor restarts it.",
        ),
    })
    .prefault({})
    .describe("The watchdog that detects a blocked main thread."),
  log: z
    .strictObject({
      level: z
        .enum(["trace", "debug", "info", "warn", "error", "silent"])
        .default("info")
        .describe("The least severe level that is logged."),
    })
    .prefault({})
    .describe("The log, as lines of JSON."),
});

export type DaemonConfig = z.infer<typeof agentConfigSchema>;

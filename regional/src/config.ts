/** The configuration of a regional agent: that of every agent, and where its border publishes. */
import { agentConfigSchema, endpointsConfigSchema, sectionsOf } from "@patina/daemon";
import { defaultSummaryConfig } from "@patina/summary";
import { z } from "zod";
import * as features from "./features.js";

export const regionalConfigSchema = agentConfigSchema.extend({
  /** The region's location in degrees. Callers that prefer near regions are sent by it. */
  location: z.strictObject({ lat: z.number().min(-90).max(90), lon: z.number().min(-180).max(180) }).optional(),
  /**
   * Whether the rows of machines in the usual schema belong to their workers, so that no other agent can change them. New configurations
   * set it; without it, programs of the first release may write them at any agent, and the table has no `tags` and `meta`.
   */
  machine_owners: z.boolean().default(false),
  /** The global tier. Without it the region publishes nothing. */
  global: z.strictObject({ apis: z.array(z.url({ protocol: /^https?$/ })).default([]) }).prefault({}),
  endpoints: endpointsConfigSchema
    .extend({
      /** For how many seconds followed apps of other regions keep their last known machines while no router answers. */
      keep: z
        .number()
        .int()
        .min(0)
        .max(30 * 86_400)
        .default(86_400),
    })
    .prefault({}),
  ...sectionsOf(Object.values(features)),
  summary: z
    .strictObject({
      /** How long an app must be gone before it is removed from the index. */
      hold_down_ms: z.number().int().min(0).max(600_000).default(defaultSummaryConfig.holdDownMs),
    })
    .prefault({}),
});

/**
 * The schema of a regional agent's configuration file. It extends the settings that every agent has with the region's
 * location, its routers, the rules for endpoints, and the sections of the optional features. The descriptions also
 * appear in the manual's configuration reference.
 */
import { agentConfigSchema, endpointsConfigSchema, sectionsOf } from "@patina/daemon";
import { defaultSummaryConfig } from "@patina/border";
import { z } from "zod";
import * as features from "./features.js";

export const regionalConfigSchema = agentConfigSchema.extend({
  location: z
    .strictObject({
      lat: z.number().min(-90).max(90).describe("The latitude in degrees."),
      lon: z.number().min(-180).max(180).describe("The longitude in degrees."),
    })
    .optional()
    .describe("The region's place, for `near` and the web page's map."),
  machine_owners: z
    .boolean()
    .default(false)
    .describe(
      "Gives the rows of Patina's own table `machines` to their workers, so that no other agent can change them. Without it, the table also lacks `tags` and `meta`.",
    ),
  global: z
    .strictObject({
      apis: z
        .array(z.url({ protocol: /^https?$/ }))
        .default([])
        .describe(
          "The URLs of global agents. The agent learns further ones from these. Without any, the region publishes nothing.",
        ),
      standalone: z
        .boolean()
        .default(false)
        .describe(
          "States that this region is the whole fleet and has no routers, so that an app which does not run here is absent. It stops applying once the worker knows a router.",
        ),
    })
    .prefault({})
    .describe("The global tier."),
  endpoints: endpointsConfigSchema
    .extend({
      keep: z
        .number()
        .int()
        .min(0)
        .max(30 * 86_400)
        .default(86_400)
        .describe(
          "Seconds for which followed apps of other regions keep their last known machines while no router answers.",
        ),
    })
    .prefault({})
    .describe("Which machines are endpoints."),
  ...sectionsOf(Object.values(features)),
  summary: z
    .strictObject({
      hold_down_ms: z
        .number()
        .int()
        .min(0)
        .max(600_000)
        .default(defaultSummaryConfig.holdDownMs)
        .describe(
          "An app stays in the index for this long after it has left the region, since it may only be restarting.",
        ),
    })
    .prefault({})
    .describe("What the region publishes."),
});

/**
 * The schema of a regional agent's configuration file. It extends the settings that every agent has with the region's
 * location, its routers, the rules for endpoints, and the sections of the optional features. The descriptions also
 * appear in the manual's configuration reference.
 */
import { agentConfigSchema, endpointsConfigSchema, requireAccessMode, sectionsOf } from "@patina/daemon";
import { defaultSummaryConfig } from "@patina/publisher";
import { z } from "zod";
import * as features from "./features.ts";

const regionalKeys = agentConfigSchema.extend({
  location: z
    .strictObject({
      lat: z.number().min(-90).max(90).describe("The latitude in degrees."),
      lon: z.number().min(-180).max(180).describe("The longitude in degrees."),
    })
    .optional()
    .describe("The region's geographic location, which is used for `near` and for the dashboard's map."),
  machine_owners: z
    .boolean()
    .default(false)
    .describe(
      "Makes each worker the owner of its rows in the built-in table `machines`, so that another agent must claim a row before changing it. Without this setting, the table also lacks `tags` and `meta`.",
    ),
  global: z
    .strictObject({
      apis: z
        .array(z.url({ protocol: /^https?$/ }))
        .default([])
        .describe(
          "The URLs of routers. The agent discovers the other routers from these. If the list is empty, the region publishes nothing.",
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
          "How many seconds a worker keeps the last known machines in other regions, for the apps that it subscribes to, while no router is reachable.",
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

export const regionalConfigSchema = regionalKeys.superRefine(requireAccessMode);

/**
 * The schema of a router's (global agent's) configuration file. It extends the settings that every agent has with the
 * regions that may publish (`borders`), the rules for endpoints, and the sections of the optional features. The
 * descriptions also appear in the manual's configuration reference.
 */
import { agentConfigSchema, endpointsConfigSchema, requireAccessMode, sectionsOf } from "@patina/daemon";
import { z } from "zod";
import * as features from "./features.ts";

/** There is no `schema` setting: a router's tables are fixed, because regions publish into them. */
const globalKeys = agentConfigSchema.omit({ schema: true }).extend({
  borders: z
    .strictObject({
      authorities: z
        .string()
        .min(1)
        .optional()
        .describe(
          "A directory with each region's `ca.crt` as `REGION.crt`. Reloaded when it changes. Without it, no region may publish; in plaintext mode, all may.",
        ),
      existing_regions: z
        .record(z.string().min(1), z.array(z.url({ protocol: /^https?$/ })).min(1))
        .default({})
        .describe(
          'Regions that ran standalone before the fleet had routers, each with the URLs of some workers, as in `{ iad = ["https://iad-1.internal:8080"] }`. The router introduces itself to those workers while the region sends no heartbeats, and calls no app absent until the region has published. The routers take the region\'s local apps once.',
        ),
    })
    .prefault({})
    .describe("The regions that may publish."),
  endpoints: endpointsConfigSchema
    .extend({
      keep: z
        .number()
        .int()
        .min(0)
        .max(86_400)
        .default(600)
        .describe("How many seconds a router keeps the last known machines of an unreachable region."),
    })
    .prefault({})
    .describe("Which machines are endpoints."),
  ...sectionsOf(Object.values(features)),
});

export const globalConfigSchema = globalKeys.superRefine(requireAccessMode);

export type GlobalConfig = z.infer<typeof globalConfigSchema>;

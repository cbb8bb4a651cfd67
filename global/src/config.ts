/** The configuration of a global agent: that of every agent, the regions that may publish, and its features. */
import { agentConfigSchema, endpointsConfigSchema, sectionsOf } from "@patina/daemon";
import { z } from "zod";
import * as features from "./features.js";

/** The tables are fixed, because regions publish to them. */
export const globalConfigSchema = agentConfigSchema.omit({ schema: true }).extend({
  /** Which regions may publish. If missing, none may; in plaintext mode, all may. */
  borders: z
    .strictObject({
      /** A directory with each region's `ca.crt` as `<region>.crt`. Reloaded when it changes. */
      authorities: z.string().min(1).optional(),
    })
    .prefault({}),
  endpoints: endpointsConfigSchema
    .extend({
      /** For how many seconds a region that does not answer keeps its last known machines. */
      keep: z.number().int().min(0).max(86_400).default(600),
    })
    .prefault({}),
  ...sectionsOf(Object.values(features)),
});

export type GlobalConfig = z.infer<typeof globalConfigSchema>;

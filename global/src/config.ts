/** The configuration of a global agent: that of every agent, the regions that may publish, and the DNS. */
import { agentConfigSchema, discoveryConfigShape, endpointsConfigSchema } from "@patina/daemon";
import { z } from "zod";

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
  ...discoveryConfigShape,
  /** Serves the web page at /ui/. */
  ui: z.strictObject({ enabled: z.boolean().default(false) }).prefault({}),
  /** Answers DNS queries for apps, if present. */
  dns: z
    .strictObject({
      /** UDP and TCP. */
      address: z.string().regex(/^(\[[^\]]+\]|[^:]+):\d{1,5}$/, "must be host:port"),
      /** The server answers `<app>.<domain>` and `<app>.<region>.<domain>`. */
      domain: z
        .string()
        .regex(/^[a-z0-9-]+(\.[a-z0-9-]+)*$/, "must be lower-case labels without a dot at the end")
        .max(190),
      /** How long resolvers may cache an answer. Short, since apps move. */
      ttl_seconds: z.number().int().min(0).max(3600).default(5),
      /** For the DNS alone, instead of those of `endpoints`. */
      address_column: z.string().min(1).optional(),
      only: z.record(z.string(), z.string()).optional(),
    })
    .optional(),
});

export type GlobalConfig = z.infer<typeof globalConfigSchema>;

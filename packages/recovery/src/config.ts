/** The `[checkpoint]` section of an agent's configuration. */
import { RETENTION_POLICIES, type RetentionName } from "@patina/checkpoint";
import { validate } from "node-cron";
import { z } from "zod";

export const checkpointConfigSchema = z.strictObject({
  /** `file:///directory` or `s3://bucket/prefix?…`. */
  store: z.string(),
  /** The keys of a signed or encrypted store, made by `patina checkpoint keygen`; the same on every agent. */
  key_file: z.string().min(1).optional(),
  /** When an agent checks for due checkpoints, in cron's syntax with seconds first; `off` takes them only on request. */
  schedule: z
    .string()
    .refine((text) => text === "off" || validate(text), "must be a cron expression, or `off`")
    .default("* * * * * *"),
  /** Which checkpoints are deleted; `none` keeps all. Only where agents may delete objects. */
  retention: z.enum(["none", ...Object.keys(RETENTION_POLICIES)] as ["none", ...RetentionName[]]).default("none"),
  /** Whether a node without data starts from the newest checkpoint instead of an empty database. */
  bootstrap: z.boolean().default(true),
});

export type CheckpointConfig = z.infer<typeof checkpointConfigSchema>;

/** The keys of the configuration that checkpoints and restores read. */
export interface RecoveryConfig {
  readonly node_dir: string;
  readonly cluster: { readonly name: string };
  readonly checkpoint?: CheckpointConfig | undefined;
}

/**
 * The `[checkpoint]` section of an agent's configuration. It says where the cluster's backups are stored, when they are
 * taken, and how long they are kept. An agent without this section takes no checkpoints.
 */
import { RETENTION_POLICIES, type RetentionName } from "@patina/checkpoint";
import { validate } from "node-cron";
import { z } from "zod";

export const checkpointConfigSchema = z.strictObject({
  store: z.string().describe("`file:///DIRECTORY` or `s3://BUCKET/PREFIX?region=\u2026`, the same for all agents."),
  key_file: z
    .string()
    .min(1)
    .optional()
    .describe("The file of `patina checkpoint keygen` for a signed or encrypted store, the same on every agent."),
  schedule: z
    .string()
    .refine((text) => text === "off" || validate(text), "must be a cron expression, or `off`")
    .default("* * * * * *")
    .describe(
      "When the agent looks for due checkpoints, in cron's syntax with seconds first. `off` takes them only on request.",
    ),
  retention: z
    .enum(["none", ...Object.keys(RETENTION_POLICIES)] as ["none", ...RetentionName[]])
    .default("none")
    .describe("`standard` thins checkpoints out over a year, `short` keeps about a week, and `none` deletes nothing."),
  bootstrap: z
    .boolean()
    .default(true)
    .describe("Starts an agent without data from the newest checkpoint. Otherwise it copies from the members."),
});

export type CheckpointConfig = z.infer<typeof checkpointConfigSchema>;

/** The keys of the configuration that checkpoints and restores read. */
export interface RecoveryConfig {
  readonly node_dir: string;
  readonly cluster: { readonly name: string };
  readonly checkpoint?: CheckpointConfig | undefined;
}

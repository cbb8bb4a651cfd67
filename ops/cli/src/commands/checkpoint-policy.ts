/** Implements `patina checkpoint policy [URL]`, which prints the S3 access policy for a store without contacting it. */
import { accessPolicy, STORE_ROLES, type StoreRole } from "@patina/checkpoint";
import { type Command, Option } from "commander";
import { note, printJson } from "../output.js";
import { type ClusterFlags, selectStore } from "./checkpoint-clusters.js";
import { withCommon } from "./options.js";

interface PolicyFlags extends ClusterFlags {
  readonly role: StoreRole;
  readonly principal?: string;
}

export function addCheckpointPolicy(checkpoint: Command): void {
  withCommon(checkpoint.command("policy"))
    .description("print the S3 policy that limits a user or role to one store, as JSON")
    .argument("[url]", "s3://bucket/prefix?… (default: the fleet's store)")
    .option("--region <region>", "print the policy for this region's store")
    .option("--global", "print the policy for the global tier's store")
    .addOption(
      new Option("--role <role>", "a writer cannot delete, and a pruner cannot write checkpoints")
        .choices(STORE_ROLES)
        .default("full"),
    )
    .option("--principal <arn>", "name this user or role in the policy, so that you can attach it to the bucket")
    .action(async (url: string | undefined, flags: PolicyFlags) => {
      const { store, clusters } = await selectStore(url, flags);
      printJson(accessPolicy(store, flags.role, flags.principal), 2);
      if (clusters.length > 1)
        note(
          `${clusters.join(", ")} share this store, so the policy covers all of them. To separate them, see ops/guide/operate/backups.md.`,
        );
    });
}

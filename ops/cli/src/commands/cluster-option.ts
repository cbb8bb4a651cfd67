/**
 * Adds the `--region` and `--global` options to commands that work on exactly one cluster, such as `patina token
 * create`. A cluster is either one region or the global tier, so the user must pass one of the two options.
 */
import { AppError } from "@patina/base";
import { GLOBAL_CLUSTER } from "@patina/operator";
import type { Command } from "commander";
import { type CommonOptions, withCommon } from "./options.js";

export interface ClusterOptions extends CommonOptions {
  readonly region?: string;
  readonly global?: boolean;
}

export function withCluster(command: Command): Command {
  return withCommon(command)
    .option("--region <region>", "the region to work on")
    .option("--global", "select the global tier instead of a region");
}

export function clusterOf({ region, global }: ClusterOptions): string {
  // `--global` may be combined with `--region global`, but with no other region.
  if (global === true && (region ?? GLOBAL_CLUSTER) === GLOBAL_CLUSTER) return GLOBAL_CLUSTER;
  if (region !== undefined && global !== true) return region;
  throw new AppError("bad-request", "name one cluster: --region REGION, or --global");
}

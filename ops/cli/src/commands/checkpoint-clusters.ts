/**
 * Helps the `patina checkpoint` subcommands to select clusters, and to fetch the clusters' checkpoint notes. A note
 * records that a checkpoint was taken or tested. A cluster's members keep the notes outside the object store, so
 * comparing the notes with the store reveals lost checkpoints.
 */
import type { PatinaClient } from "@patina/api/client";
import { AppError } from "@patina/base";
import { type Answer, API } from "@patina/contract";
import { agentsOf, findRegionAgent, findRouter, type Fleet } from "@patina/operator";
import type { Command } from "commander";
import { type CommonOptions, withCommon } from "./options.js";

export interface ClusterFlags extends CommonOptions {
  readonly region?: string;
  readonly global?: boolean;
}

/** A record of the newest checkpoint of one level. A cluster has at most one note per level. */
export interface CheckpointNote {
  /** `base` for a full checkpoint; `d2`, `d1` or `d0` for a delta; `verified` for a successful test restore. */
  readonly level: string;
  /** The checkpoint's id. */
  readonly manifest: string;
  readonly atMs: number;
}

export function withClusterOptions(command: Command): Command {
  return withCommon(command)
    .option("--region <region>", "select only this region (default: all regions)")
    .option("--global", "select the global tier instead of the regions");
}

export function clustersOf(fleet: Fleet, { region, global }: ClusterFlags): string[] {
  if (global === true || region === "global") return ["global"];
  if (region === undefined) return Object.keys(fleet.regions);
  // Throws if the region is unknown.
  agentsOf(fleet, region);
  return [region];
}

export async function findClusterAgent(fleet: Fleet, cluster: string): Promise<PatinaClient> {
  return cluster === "global" ? findRouter(fleet) : findRegionAgent(fleet, cluster);
}

/**
 * Returns the ids of the checkpoints that the store must still have: the newest checkpoint of all, the newest base, and
 * the newest verified checkpoint. Other checkpoints may have been pruned.
 *
 * Fetch the notes before you list the store. In the opposite order, a checkpoint that is taken between the two steps
 * would have a note but be missing from the listing, and so would look lost.
 */
export function expectedInStore(notes: readonly CheckpointNote[]): string[] {
  const taken = notes.filter(({ level }) => level !== "verified").toSorted((a, b) => a.atMs - b.atMs);
  // There is only one note per level, so the `base` and `verified` notes are already the newest of their levels.
  const kept = notes.filter((it) => it === taken.at(-1) || it.level === "verified" || it.level === "base");
  return [...new Set(kept.map(({ manifest }) => manifest))];
}

/** Returns undefined if no member is reachable. */
export async function fetchCheckpointNotes(
  fleet: Fleet,
  cluster: string,
): Promise<readonly CheckpointNote[] | undefined> {
  return (await backupStatusOf(fleet, cluster))?.notes;
}

/** Like `fetchCheckpointNotes`, but also returns how long changes have been waiting for a checkpoint. */
export async function backupStatusOf(
  fleet: Fleet,
  cluster: string,
): Promise<Answer<typeof API.listCheckpointNotes> | undefined> {
  try {
    const client = await findClusterAgent(fleet, cluster);
    return await client.call(API.listCheckpointNotes);
  } catch (thrown) {
    if (thrown instanceof AppError && thrown.code === "region-unreachable") return undefined;
    throw thrown;
  }
}

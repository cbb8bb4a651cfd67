/** Options and helpers of all checkpoint commands: the clusters to work on, and the checkpoints that their members remember. */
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

/** A member's record of a checkpoint, kept outside the object store. */
export interface CheckpointNote {
  /** `base`, `d2`, `d1`, `d0`, or `verified`. */
  readonly level: string;
  readonly manifest: string;
  readonly atMs: number;
}

export function withClusterOptions(command: Command): Command {
  return withCommon(command)
    .option("--region <region>", "of this region (default: all of them)")
    .option("--global", "of the global tier");
}

export function clustersOf(fleet: Fleet, { region, global }: ClusterFlags): string[] {
  if (global === true || region === "global") return ["global"];
  if (region === undefined) return Object.keys(fleet.regions);
  agentsOf(fleet, region);
  return [region];
}

export async function findClusterAgent(fleet: Fleet, cluster: string): Promise<PatinaClient> {
  return cluster === "global" ? findRouter(fleet) : findRegionAgent(fleet, cluster);
}

/**
 * The remembered checkpoints that the store must still have: the newest, the newest base and the newest verified one. Older
 * ones may have been pruned. Read the members' notes before you list the store: a checkpoint taken in between must not count as
 * lost.
 */
export function expectedInStore(notes: readonly CheckpointNote[]): string[] {
  const taken = notes.filter(({ level }) => level !== "verified").toSorted((a, b) => a.atMs - b.atMs);
  const kept = notes.filter((it) => it === taken.at(-1) || it.level === "verified" || it.level === "base");
  return [...new Set(kept.map(({ manifest }) => manifest))];
}

/** Undefined if no member answers. */
export async function notesOf(fleet: Fleet, cluster: string): Promise<readonly CheckpointNote[] | undefined> {
  return (await standingOf(fleet, cluster))?.notes;
}

/** The same, with the time for which changes have waited. */
export async function standingOf(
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

/**
 * Before an agent loses rows, for example in a rollback, it saves them to a file, so that an operator can write some of
 * them back with `patina salvage`. This file selects that command's input. A `Source` is either a `HeldFile`, which is
 * still on an agent's host, or the path of a local copy.
 */
import { statSync } from "node:fs";
import { salvageId } from "@patina/backup";
import { AppError, EXIT } from "@patina/base";
import { API } from "@patina/contract";
import { agentsOfCluster, findAgent, type Fleet } from "@patina/operator";
import { type HeldFile, listAgentSalvageFiles, type SalvageFilters, type Source } from "@patina/restore";
import { note } from "../output.js";
import type { CommonOptions } from "./options.js";

export interface SalvageFlags extends CommonOptions, SalvageFilters {
  readonly region?: string;
  readonly agent?: string;
  /** Selects rollbacks by number. Each rollback starts a new numbered "generation" of its cluster. */
  readonly rollback?: readonly number[];
}

export interface RegionFlags extends SalvageFlags {
  readonly region: string;
}

/** Returns the local `files` if any are given, or else the agents' files. `workers` maps node ids to host names. */
export async function sourcesOf(
  fleet: Fleet,
  files: readonly string[],
  flags: RegionFlags,
): Promise<{ sources: readonly Source[]; workers: Map<string, string> }> {
  if (files.length > 0 && (flags.rollback ?? flags.agent) !== undefined)
    throw new AppError("bad-request", "--rollback and --agent select the agents' files", {
      hint: "Use either these options or local files, but not both.",
    });
  const client = await findAgent(agentsOfCluster(fleet, flags.region), flags.region);
  const { workers = [] } = (await client.callIfRouteExists(API.listWorkers)) ?? {};
  const sources = files.length > 0 ? files : await selectedFiles(fleet, flags);
  return { sources, workers: new Map(workers.map(({ node, worker }) => [node, worker])) };
}

/**
 * Returns the agents' files that the flags select. A rollback's files are included only if `--rollback` names it,
 * because they hold the bad rows that the rollback was meant to remove.
 */
export async function selectedFiles(fleet: Fleet, { region, agent, rollback }: RegionFlags): Promise<HeldFile[]> {
  const clusterAgents = agentsOfCluster(fleet, region);
  const agents = agent === undefined ? clusterAgents : clusterAgents.filter(({ name }) => name === agent);
  if (agent !== undefined && agents.length === 0) {
    const hint = `Its agents are ${clusterAgents.map(({ name }) => name).join(", ")}.`;
    throw new AppError("member-unknown", `${region} has no agent ${agent}`, { hint });
  }
  const { files, silent: unreachableWarnings } = await listAgentSalvageFiles(agents);
  for (const warning of unreachableWarnings) note(warning);
  if (unreachableWarnings.length > 0) process.exitCode = EXIT.unreachable;
  // A file's `rollback` is the generation that its rollback started, or null if the file has another cause.
  noteUnmatchedRollbacks(new Set(files.flatMap((file) => file.rollback ?? [])), rollback ?? []);
  if (rollback === undefined) return files.filter((file) => file.rollback === null);
  return files.filter((file) => file.rollback !== null && rollback.includes(file.rollback));
}

function noteUnmatchedRollbacks(available: ReadonlySet<number>, requested: readonly number[]): void {
  for (const generation of available) {
    if (!requested.includes(generation))
      note(`Rows that a rollback removed are left out: select them with --rollback ${generation}.`);
  }
  for (const generation of requested) {
    if (!available.has(generation)) note(`No agent has rows for --rollback ${generation}.`);
  }
}

/**
 * Returns the agents' files that correspond to these sources, so that the agents can be told to stop reporting them. A
 * local copy is matched by reading it again, so pipes are skipped.
 */
export async function matchingAgentFiles(
  fleet: Fleet,
  region: string,
  sources: readonly Source[],
): Promise<HeldFile[]> {
  // The sources are either all local paths, or all files that agents hold.
  const paths = sources.filter((source) => typeof source === "string");
  if (paths.length === 0) return sources.filter((source) => typeof source !== "string");
  const ids = new Set(await Promise.all(paths.filter((path) => statSync(path).isFile()).map(salvageId)));
  return (await listAgentSalvageFiles(agentsOfCluster(fleet, region))).files.filter(({ id }) => ids.has(id));
}

/**
 * Implements `patina verify`, which runs four checks, prints their results, and sets the exit status:
 *
 * 1. All agents of each cluster hold the same data.
 * 2. The global index, which says which regions run each app, matches the regions.
 * 3. The regions and the routers reach each other.
 * 4. No move of a machine between regions is unfinished.
 *
 * With `--region`, only the first check runs. Replication takes time, so a check reports only what persists for
 * `--within` seconds.
 */
import { EXIT, messageOf } from "@patina/base";
import {
  agentsOfCluster,
  type Disconnection,
  findAgent,
  type Fleet,
  type IndexCheck,
  isIndexCorrect,
  isUnreachable,
  type MovesFound,
  persistentDisconnections,
  persistentIndexErrors,
  persistentOpenMoves,
  wholeFleetTargets,
} from "@patina/operator";
import type { Command } from "commander";
import { note, print } from "../output.js";
import { movesText } from "./moves-text.js";
import { loadFleet, parseSecondsOption, withCommon } from "./options.js";
import { globalOption } from "./region-option.js";
import { checkReplicas, type ClusterCheck, type VerifyFlags } from "./verify-replicas.js";
import { disconnectionsText, indexText, replicaDetails, replicaTable } from "./verify-text.js";

/** The default for `--within`. It exceeds the time for which a region delays removing an app from the index. */
const SETTLE_S = 8;

export function addVerify(program: Command): void {
  withCommon(
    program
      .command("verify")
      .description(
        "check that replicas agree, that the routers reach the regions and index their apps, and that no machine move is unfinished",
      ),
  )
    .option("--region <region>", "check only this region's replicas")
    .addOption(globalOption())
    .option("--all", "check every region and the global tier (the default)")
    .option(
      "--within <seconds>",
      "how long replication may take before a difference counts as an error",
      parseSecondsOption,
      SETTLE_S,
    )
    .option(
      "--scrub",
      "also check every row on every agent, to find changes that other programs made to the database file",
    )
    .option("--repair", "run --scrub, and repair what it finds from the other agents' replicas")
    .action(verify);
}

async function verify(options: VerifyFlags): Promise<void> {
  const fleet = await loadFleet(options);
  const clusters: ClusterCheck[] = [];
  const regions = options.region === undefined ? Object.keys(fleet.regions) : [options.region];
  for (const region of regions) clusters.push(await checkReplicas(region, agentsOfCluster(fleet, region), options));
  let index: IndexCheck | undefined;
  let disconnections: Disconnection[] | undefined;
  let moves: MovesFound | undefined;
  if (options.region === undefined) {
    clusters.push(await checkReplicas("global", fleet.global, options));
    index = await checkIndex(fleet, options);
    if (index !== undefined) disconnections = await persistentDisconnections(fleet, options.within * 1000);
    moves = await persistentOpenMoves(fleet, options.within * 1000);
  }
  print(options.output, { clusters, index, disconnections, moves }, () => {
    const sections = [replicaTable(clusters), replicaDetails(clusters)];
    if (index !== undefined) sections.push(indexText(index, options));
    if (disconnections !== undefined) sections.push(disconnectionsText(disconnections));
    if (moves !== undefined) sections.push(movesText(moves));
    return sections.filter((section) => section !== "").join("\n");
  });
  process.exitCode = exitStatusOf(clusters, index, moves, disconnections);
}

/**
 * Checks the index. Returns undefined for a standalone fleet, which has no index, or if no router responds, which the
 * global tier's rows already show.
 */
async function checkIndex(fleet: Fleet, { within }: VerifyFlags): Promise<IndexCheck | undefined> {
  try {
    const { kind, agents, what } = await wholeFleetTargets(fleet);
    if (kind !== "routers") return undefined;
    return await persistentIndexErrors(fleet, await findAgent(agents, what), within * 1000);
  } catch (thrown) {
    if (!isUnreachable(thrown)) throw thrown;
    note(`the index was not checked: ${messageOf(thrown)}`);
    return undefined;
  }
}

function exitStatusOf(
  clusters: readonly ClusterCheck[],
  index: IndexCheck | undefined,
  moves: MovesFound | undefined,
  disconnections: readonly Disconnection[] = [],
): number {
  if (clusters.some(({ differences }) => differences !== undefined)) return EXIT.findings;
  if (index !== undefined && !isIndexCorrect(index)) return EXIT.findings;
  const scrubs = clusters.flatMap((cluster) => cluster.scrubs ?? []);
  if (scrubs.some(({ findings }) => findings.length > 0)) return EXIT.findings;
  const { open: unfinishedMoves = [], unread: uncheckedRegions = [] } = moves ?? {};
  if (unfinishedMoves.length > 0) return EXIT.findings;

  if (uncheckedRegions.length > 0) return EXIT.unreachable;
  // Nothing wrong was found, so a cluster that is not `equal` has an agent that did not respond.
  if (clusters.some(({ equal }) => !equal)) return EXIT.unreachable;
  if (scrubs.some(({ error }) => error !== undefined)) return EXIT.unreachable;
  if (disconnections.length > 0) return EXIT.findings;
  return EXIT.ok;
}

/**
 * Implements `patina timeline`, which answers "what has changed recently?" during an incident. It prints one list that
 * combines operators' actions, outages of regions and workers, and changes to apps.
 *
 * A timeline can be incomplete in three ways: `more` counts the entries beyond the limit, `gaps` names the clusters
 * whose app changes may be incomplete, and `missing` names those that did not respond. Only the last fails the command.
 */
import type { PatinaClient } from "@patina/api/client";
import { EXIT, messageOf } from "@patina/base";
import { API, TIMELINE_PAGE } from "@patina/contract";
import { mergeTimelines, type Timeline, type TimelineEntry } from "@patina/endpoints";
import { whoText } from "@patina/health";
import { agentsOfCluster, findAgent, type Fleet, GLOBAL_CLUSTER, isUnreachable } from "@patina/operator";
import type { Command } from "commander";
import { pc } from "../colours.ts";
import { type CommonOptions, loadFleetForReading, withCommon } from "../options/options.ts";
import { TIME_HELP, parseTimeForApi } from "../options/typed-times.ts";
import { note, print, renderTable } from "../output.ts";
import { queryHistoryWithFallback } from "../steps/ask-journals.ts";
import { limitUpTo, outcomeText, withoutMilliseconds } from "./events.ts";

interface Flags extends CommonOptions {
  readonly region?: string;
  readonly since: string;
  readonly limit: number;
}

const KINDS = { operation: "operations", region: "regions' outages", worker: "workers' outages", app: "apps' changes" };
const HELP = `
Outages share one entry if they repeat within ten minutes, or if more than three happen at once. When there are many
outages, a recovery may be dated 30 seconds late. During a network partition, both sides may record an outage. A region
records none while its agent with the lowest id cannot write.`;

export function addTimeline(program: Command): void {
  withCommon(program.command("timeline"))
    .option("--since <time>", `show entries since ${TIME_HELP}`, parseTimeForApi, "1h")
    .option("--region <region>", "query only this region, bypassing the routers")
    .option(
      "--limit <count>",
      "the maximum number of entries of each kind",
      limitUpTo(TIMELINE_PAGE.max),
      TIMELINE_PAGE.usual,
    )
    .addHelpText("after", HELP)
    .action(timeline);
}

async function timeline(flags: Flags): Promise<void> {
  const fleet = await loadFleetForReading(flags);
  const found = await (flags.region === undefined
    ? fleetTimeline(fleet, flags)
    : clusterTimeline(fleet, flags.region, flags));
  print(flags.output, found, () => renderTable(["when", "cluster", "what", "details"], found.entries.map(rowOf)));
  for (const [kind, words] of Object.entries(KINDS)) {
    const count = found.more[kind as keyof typeof KINDS];
    if (count !== undefined) note(`left out at least ${count} of the ${words}: --limit shows more`);
  }
  // A gap in the global cluster, the routers, means that regions which only they know of may have been left out.
  for (const { cluster, reason } of found.gaps)
    note(`changes of apps in ${cluster === GLOBAL_CLUSTER ? "other regions" : cluster} may be missing: ${reason}`);
  for (const { cluster, reason } of found.missing) note(`missing ${cluster}: ${reason}`);
  if (found.missing.length > 0) process.exitCode = EXIT.unreachable;
}

/**
 * Fetches the timeline from an agent that knows the whole fleet, normally a router. The command must also work during a
 * router outage, so it then queries each region and merges the results.
 */
async function fleetTimeline(fleet: Fleet, flags: Flags): Promise<Timeline> {
  const ask = async (agent: PatinaClient): Promise<Timeline> => agentTimeline(agent, flags);
  const isComplete = ({ gaps }: Timeline): boolean => gaps.length === 0;
  let routerFailure: Partial<Timeline>;
  try {
    return mergeTimelines([await queryHistoryWithFallback(fleet, ask, isComplete)], flags.limit);
  } catch (thrown) {
    routerFailure = unreachableTimeline(fleet, GLOBAL_CLUSTER, thrown);
  }
  const regions = Object.keys(fleet.regions).map(async (region) =>
    clusterTimeline(fleet, region, flags).catch((thrown: unknown) => unreachableTimeline(fleet, region, thrown)),
  );
  return mergeTimelines([routerFailure, ...(await Promise.all(regions))], flags.limit);
}

/** Returns a timeline without entries, which only records that the cluster is unreachable. Rethrows other errors. */
function unreachableTimeline(fleet: Fleet, cluster: string, thrown: unknown): Partial<Timeline> {
  if (!isUnreachable(thrown)) throw thrown;
  const failure = { cluster, reason: messageOf(thrown) };
  // If no routers are known, the fleet may have none. That is reported as a gap, which does not fail the command.
  const mayHaveNoRouters = agentsOfCluster(fleet, cluster).length === 0 && cluster === GLOBAL_CLUSTER;
  return mayHaveNoRouters ? { gaps: [failure] } : { missing: [failure] };
}

async function clusterTimeline(fleet: Fleet, cluster: string, flags: Flags): Promise<Timeline> {
  return agentTimeline(await findAgent(agentsOfCluster(fleet, cluster), cluster), flags);
}

async function agentTimeline(agent: PatinaClient, { since, limit }: Flags): Promise<Timeline> {
  return agent.call(API.getTimeline, { query: { since, limit } });
}

function rowOf({ at, cluster, kind, action, subject, detail, outcome, by, user, reason }: TimelineEntry): unknown[] {
  let colour: (text: string) => string = String;
  if (action === "down") colour = pc.red;
  else if (action === "return") colour = pc.green;
  const details = [
    outcome !== undefined && outcome !== "done" && outcomeText(outcome),
    detail,
    by !== undefined && `by ${whoText(by, user)}`,
    reason,
  ];
  const what = kind === "app" ? `${action} app ${subject}` : `${colour(action)} ${subject}`;
  return [withoutMilliseconds(at), cluster, what, details.filter(Boolean).join("; ")];
}

/** `patina timeline`: what has changed, from operations over outages to apps. */
import { EXIT, messageOf } from "@patina/base";
import { API, TIMELINE_PAGE } from "@patina/contract";
import { mergeTimelines, type Timeline, type TimelineEntry } from "@patina/endpoints";
import { agentsOfCluster, findAgent, type Fleet, GLOBAL_CLUSTER, isUnreachable } from "@patina/operator";
import type { Command } from "commander";
import { pc } from "../colours.js";
import { note, print, renderTable } from "../output.js";
import { limitUpTo, outcomeText, secondOf, whoText } from "./events.js";
import { type CommonOptions, fleetOf, withCommon } from "./options.js";
import { TIME_HELP, timeParameter } from "./typed-times.js";

interface Flags extends CommonOptions {
  readonly region?: string;
  readonly since: string;
  readonly limit: number;
}

const KINDS = { operation: "operations", region: "regions' outages", worker: "workers' outages", app: "apps' changes" };

export function addTimeline(program: Command): void {
  withCommon(program.command("timeline").description("show what has changed: operations, outages and apps"))
    .option("--since <time>", TIME_HELP, timeParameter, "1h")
    .option("--region <region>", "ask only this region, without a router")
    .option("--limit <count>", "entries to show of each kind", limitUpTo(TIMELINE_PAGE.max), TIMELINE_PAGE.usual)
    .action(timeline);
}

async function timeline(flags: Flags): Promise<void> {
  const fleet = await fleetOf(flags);
  const found = await (flags.region === undefined ? ofFleet(fleet, flags) : ofCluster(fleet, flags.region, flags));
  print(flags.output, found, () => renderTable(["when", "cluster", "what", "details"], found.entries.map(rowOf)));
  for (const [kind, words] of Object.entries(KINDS)) {
    const count = found.more[kind as keyof typeof KINDS];
    if (count !== undefined) note(`left out at least ${count} of the ${words}: --limit shows more`);
  }
  for (const { cluster, reason } of found.gaps) note(`changes of apps in ${cluster} may be missing: ${reason}`);
  for (const { cluster, reason } of found.missing) note(`missing ${cluster}: ${reason}`);
  if (found.missing.length > 0) process.exitCode = EXIT.unreachable;
}

/** An outage of the routers is a time to ask, so the regions then answer for themselves. */
async function ofFleet(fleet: Fleet, flags: Flags): Promise<Timeline> {
  const tolerantly = async (cluster: string): Promise<Partial<Timeline>> =>
    ofCluster(fleet, cluster, flags).catch((thrown: unknown) => {
      if (!isUnreachable(thrown)) throw thrown;
      return { missing: [{ cluster, reason: messageOf(thrown) }] };
    });
  const routers = fleet.global.length === 0 ? {} : await tolerantly(GLOBAL_CLUSTER);
  const regions = routers.entries === undefined ? Object.keys(fleet.regions) : [];
  return mergeTimelines([routers, ...(await Promise.all(regions.map(tolerantly)))], flags.limit);
}

async function ofCluster(fleet: Fleet, cluster: string, { since, limit }: Flags): Promise<Timeline> {
  const agent = await findAgent(agentsOfCluster(fleet, cluster), cluster);
  return agent.call(API.getTimeline, { query: { since, limit } });
}

function rowOf({ at, cluster, kind, action, subject, detail, outcome, by, user, reason }: TimelineEntry): unknown[] {
  const colour = action === "down" ? pc.red : action === "return" ? pc.green : String;
  const details = [
    outcome !== undefined && outcome !== "done" && outcomeText(outcome),
    detail,
    by !== undefined && `by ${whoText(by, user)}`,
    reason,
  ];
  const what = kind === "app" ? `${action} app ${subject}` : `${colour(action)} ${subject}`;
  return [secondOf(at), cluster, what, details.filter(Boolean).join("; ")];
}

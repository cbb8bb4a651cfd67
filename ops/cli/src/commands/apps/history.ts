/**
 * Implements the two commands that read an app's recorded history. `patina apps history` lists the changes to the app's
 * machines, and `patina apps resolve --at` shows where they were running at a past time. The history comes from the
 * workers' journals, so both commands also report the periods and regions for which it is missing.
 */
import type { PatinaClient } from "@patina/api/client";
import { EXIT } from "@patina/base";
import { API } from "@patina/contract";
import { changeTextWithWeights, type HistoryChange, type HistoryEnd } from "@patina/endpoints";
import { findRegionAgent } from "@patina/operator";
import type { Command } from "commander";
import { type CommonOptions, loadFleetForReading, withCommon } from "../../options/options.ts";
import { TIME_HELP, parseTimeForApi } from "../../options/typed-times.ts";
import { note, print, renderTable } from "../../output.ts";
import { queryHistoryWithFallback, hasNoGaps } from "../../steps/ask-journals.ts";
import { withContainers } from "./container-columns.ts";

interface HistoryFlags extends CommonOptions {
  readonly since: string;
  readonly until?: string;
  readonly limit: string;
  readonly region?: string;
}

export function addHistory(apps: Command): void {
  withCommon(
    apps.command("history").description("list the changes to an app's machines, newest first").argument("<app>"),
  )
    .option("--since <time>", `show changes since ${TIME_HELP}`, parseTimeForApi, "2h")
    .option("--until <time>", "show changes only up to this time", parseTimeForApi)
    .option("--limit <count>", "the maximum number of changes to show", "500")
    .option("--region <region>", "query only this region, bypassing the routers")
    .action(history);
}

async function history(app: string, options: HistoryFlags): Promise<void> {
  const { since, until, limit, region } = options;
  const fleet = await loadFleetForReading(options);
  const ask = async (client: PatinaClient) =>
    client.history(app, { since, limit, ...(until === undefined ? {} : { until }) });
  const found = await (region === undefined
    ? queryHistoryWithFallback(fleet, ask, hasNoGaps)
    : ask(await findRegionAgent(fleet, region)));
  const rows = found.changes.map((it) => [
    it.at,
    it.region,
    it.id,
    changeTextWithWeights(it),
    beforeAndAfter(it, "worker"),
    beforeAndAfter(it, "address"),
  ]);
  const head = ["time", "region", "machine", "change", "worker", "address"];
  const containers = found.changes.map(({ from, to }) => (to ?? from)?.container);
  print(options.output, found, () => renderTable(...withContainers([head, rows], containers)));
  noteMissingHistory(found);
  if (found.missing.length > 0) process.exitCode = EXIT.unreachable;
}

/**
 * Prints the app's machines at a past time. As with a normal lookup, the exit status is 3 if the app was absent, and 4
 * if the result is unknown.
 */
export async function resolvePast(app: string, at: string, options: CommonOptions): Promise<void> {
  const query = { at: parseTimeForApi(at) };
  const fleet = await loadFleetForReading(options);
  const ask = async (client: PatinaClient) => {
    const found = await client.call(API.getPastMachines, { path: { app }, query });
    if (fleet.global.length > 0) return found;
    // No routers (`fleet.global`) are known, so a worker has answered for its own region. If that worker is isolated,
    // the fleet may have gained a region without its knowledge. A live lookup shows whether regions may be missing.
    const { missing } = await client.call(API.getPlacement, { path: { app }, query: { everywhere: true } });
    return { ...found, complete: found.complete && missing.length === 0, missing: [...found.missing, ...missing] };
  };
  const past = await queryHistoryWithFallback(fleet, ask, hasNoGaps);
  const rows = past.machines.map(({ region, id, state, worker, address }) => [region, id, state, worker, address]);
  print(
    options.output,
    past,
    () =>
      `at ${past.at}${past.complete ? "" : " (incomplete)"}\n${renderTable(["region", "machine", "state", "worker", "address"], rows)}`,
  );
  noteMissingHistory(past);
  if (rows.length === 0) process.exitCode = past.complete ? EXIT.absent : EXIT.unreachable;
}

/** Formats a field as `old → new`, or as a single value if it has not changed. */
export function beforeAndAfter({ from, to }: HistoryChange, field: "worker" | "address"): string {
  return [...new Set([from?.[field], to?.[field]])].filter(Boolean).join(" → ");
}

function noteMissingHistory({ regions, missing, more }: HistoryEnd): void {
  // The history is complete only from the latest time at which any region's journal begins.
  const since = regions
    .map((it) => it.complete_since)
    .sort()
    .at(-1);
  if (since !== undefined) note(`recorded since ${since}${more ? "; the list is cut off" : ""}`);
  for (const { region, gaps } of regions)
    for (const { from, to } of gaps) note(`${region} has a gap from ${from} to ${to}`);
  for (const { region, reason } of missing) note(`missing ${region}: ${reason}`);
}

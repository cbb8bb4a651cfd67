/** `patina region split|retire`: gives a region's machines to a new region, and removes a region from the global tier. */
import { AppError } from "@patina/base";
import { API } from "@patina/contract";
import { findRegionAgent, findRouter, type Fleet, moveMachine } from "@patina/fleet";
import { quoteName } from "@patina/store";
import type { Command } from "commander";
import { pc } from "../colours.js";
import { counted, note, print } from "../output.js";
import { type CommonOptions, fleetOf, withCommon } from "./options.js";
import { inRegion, withRegion } from "./region-option.js";
import { addRegionForget } from "./region-plan.js";

interface SplitFlags extends CommonOptions {
  readonly table: string;
  readonly column: string;
  readonly dryRun?: boolean;
}

/** A region may have a million rows in the index. */
const RETIRE_TIMEOUT_MS = 600_000;

export function addRegionLife(region: Command): void {
  withCommon(
    withRegion(region.command("split"), { help: "the workers' old region" }).description(
      "move the machines of workers that have joined another region",
    ),
  )
    .argument("<new-region>")
    .option("--table <table>", "the table of the machines", "machines")
    .option("--column <column>", "its column that names the worker", "worker")
    .option("--dry-run", "list the machines without moving them")
    .action(inRegion(split));
  addRegionForget(region, "forget");
  withCommon(
    withRegion(region.command("retire")).description(
      "last step of retiring a region: remove it and its apps from the global tier",
    ),
  ).action(inRegion(retire));
}

async function split(from: string, to: string, options: SplitFlags): Promise<void> {
  const { table, column, dryRun = false } = options;
  const fleet = await fleetOf(options);
  const staying = new Set(await runningWorkers(fleet, from));
  const workers = (await runningWorkers(fleet, to)).filter((worker) => !staying.has(worker));
  if (workers.length === 0) {
    throw new AppError("row-absent", `no worker has gone from ${from} to ${to}`, {
      hint: `Stop a worker's agent of ${from}, and join the worker to ${to} under the same name: ops/guide/operate/regions.md#splitting-a-region.`,
    });
  }
  const source = await findRegionAgent(fleet, from);
  const moved: { id: string; worker: string }[] = [];
  for (const worker of workers) {
    const { rows } = await source.query([
      `SELECT id FROM ${quoteName(table)} WHERE ${quoteName(column)} = ?`,
      [worker],
    ]);
    for (const id of rows.map(([value]) => String(value))) {
      if (!dryRun) await moveMachine({ fleet, id, table, to: worker, region: to, set: {}, say: () => undefined });
      note(pc.dim(`${id} on ${worker}`));
      moved.push({ id, worker });
    }
  }
  const text = `${counted(moved.length, "machine")} ${dryRun ? "would move" : "moved"} from ${from} to ${to}\n`;
  print(options.output, { from, to, machines: moved }, () => text);
}

/** By membership, because `/v1/workers` counts a stopped agent as running for another minute. */
async function runningWorkers(fleet: Fleet, region: string): Promise<string[]> {
  const client = await findRegionAgent(fleet, region);
  const { workers } = await client.call(API.listWorkers);
  const { self, members } = await client.call(API.listMembers);
  const running = [self, ...members].filter(({ state }) => state === "alive" || state === "suspect");
  const nodes = new Set(running.map(({ nodeId }) => nodeId));
  return workers.filter(({ node }) => nodes.has(node)).map(({ worker }) => worker);
}

async function retire(region: string, options: CommonOptions): Promise<void> {
  const router = await findRouter(await fleetOf(options));
  const done = await router.call(API.retireRegion, { path: { region }, timeoutMs: RETIRE_TIMEOUT_MS });
  print(options.output, done, () => `${region} is retired: ${counted(done.apps, "app")} left the index\n`);
}

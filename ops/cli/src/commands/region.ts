/**
 * `patina region restore|rollback` and `patina global restore|rollback|rebuild`: start a new generation of a cluster from a
 * checkpoint, or from nothing.
 */
import { GLOBAL_CLUSTER } from "@patina/fleet";
import {
  checkpointStoreOf,
  planRestore,
  planRollback,
  readmitRegion,
  restoreCluster,
  type RestoredCluster,
  rollBack,
  type RollbackPlan,
  type RolledBack,
} from "@patina/recovery";
import { systemNow } from "@patina/system";
import { type Command, Option } from "commander";
import { pc } from "../colours.js";
import { note, print, renderTable, seconds } from "../output.js";
import { restoreProgress } from "../restore-progress.js";
import { type CommonOptions, fleetOf, withCommon } from "./options.js";
import { addRegionLife } from "./region-life.js";
import { addRegionUndo } from "./region-undo.js";

interface RestoreFlags extends CommonOptions {
  readonly from: string;
  readonly replace?: boolean;
  readonly dryRun?: boolean;
}

interface RollbackFlags extends CommonOptions {
  readonly to: string;
  readonly reason: string;
  readonly dryRun?: boolean;
}

const REASON = new Option("--reason <text>", "why, for the record and the logs").default("rollback");

export function addRegion(program: Command): void {
  const region = program.command("region").description("restore, roll back, split or retire a region");
  restoring(region.command("restore").argument("<region>")).action(restore);
  rollingBack(region.command("rollback").argument("<region>")).action(rollback);
  withCommon(
    region
      .command("readmit")
      .description("let a region publish again that lost its disks and its checkpoints, and started over")
      .argument("<region>"),
  ).action(readmit);
  addRegionUndo(region);
  addRegionLife(region);
  const global = program.command("global").description("restore, roll back or rebuild the global tier");
  restoring(global.command("restore")).action((options: RestoreFlags) => restore(GLOBAL_CLUSTER, options));
  rollingBack(global.command("rollback")).action((options: RollbackFlags) => rollback(GLOBAL_CLUSTER, options));
  withCommon(global.command("rebuild").description("empty the global tier: every region publishes its apps again"))
    .addOption(new Option("--reason <text>", "why, for the record and the logs").default("rebuild"))
    .option("--dry-run", "show the plan without changing anything")
    .action((options: CommonOptions & { reason: string; dryRun?: boolean }) =>
      rollback(GLOBAL_CLUSTER, { ...options, to: undefined }),
    );
}

function restoring(command: Command): Command {
  return withCommon(command.description("restore a lost cluster from a checkpoint, as a new generation"))
    .requiredOption("--from <checkpoint>", "a checkpoint id, a time (the newest checkpoint up to then), or `latest`")
    .option("--replace", "move existing data directories aside")
    .option("--dry-run", "show the plan without changing anything");
}

function rollingBack(command: Command): Command {
  return withCommon(command.description("reset a running cluster to a checkpoint, as a new generation"))
    .requiredOption("--to <checkpoint>", "a checkpoint id, a time (the newest checkpoint up to then), or `latest`")
    .addOption(REASON)
    .option("--dry-run", "show which rows would change");
}

async function restore(cluster: string, options: RestoreFlags): Promise<void> {
  const fleet = await fleetOf(options);
  if (options.dryRun === true) return showPlan(cluster, options);
  const began = systemNow().monotonicMs;
  const progress = restoreProgress(options.output);
  const result = await restoreCluster({
    fleet,
    cluster,
    from: options.from,
    replace: options.replace === true,
    onProgress: (agent, at) => progress.show(agent, at),
    say: (message) => note(pc.dim(message)),
  }).finally(() => progress.end());
  print(options.output, result, () => {
    const rows = result.agents.map(({ agent, quarantine }) => [agent, quarantine ?? "(nothing was there)"]);
    const took = seconds(systemNow().monotonicMs - began);
    const restored = `${cluster} is restored from ${result.checkpoint} as generation ${result.generation} in ${took}\n`;
    return `${restored}${missingText(result)}${renderTable(["agent", "old data"], rows)}`;
  });
  if (!result.started) note("The agents are not running: start them (`npm start`, or your service manager).");
}

/** Empty if the newest checkpoint was restored. */
function missingText({ damaged, takenAt }: RestoredCluster): string {
  const names = damaged.map(({ checkpoint }) => checkpoint).join(", ");
  return names === "" ? "" : `newer checkpoints are damaged (${names}): all writes since ${takenAt} are missing\n`;
}

async function showPlan(cluster: string, options: RestoreFlags): Promise<void> {
  const plan = await planRestore(await checkpointStoreOf(await fleetOf(options), cluster), cluster, options.from);
  print(options.output, plan, () =>
    renderTable(
      ["", ""],
      [
        ["checkpoint", plan.checkpoint],
        ["taken at", `${plan.takenAt}: the last ${plan.lostSeconds} s are lost`],
        ["made of", `a base; deltas after it: ${plan.checkpoints - 1}`],
        ["bytes", `${plan.bytes}, of which each agent fetches ${plan.storedBytes}`],
        [
          "rows of its base",
          Object.entries(plan.rows)
            .map(([table, rows]) => `${table} ${rows}`)
            .join(", "),
        ],
        ["generation", `${plan.generation} or later`],
      ],
    ),
  );
}

async function rollback(
  cluster: string,
  options: Omit<RollbackFlags, "to"> & { to: string | undefined },
): Promise<void> {
  const { to, reason, output, dryRun } = options;
  const began = systemNow().monotonicMs;
  const what = { fleet: await fleetOf(options), cluster, to, reason, say: (message: string) => note(pc.dim(message)) };
  if (dryRun === true) {
    const plan = await planRollback(what);
    return print(output, plan, () => planText(plan));
  }
  printRolledBack(output, began, await rollBack(what));
}

async function readmit(region: string, options: CommonOptions): Promise<void> {
  const began = systemNow().monotonicMs;
  const result = await readmitRegion({
    fleet: await fleetOf(options),
    region,
    say: (message) => note(pc.dim(message)),
  });
  printRolledBack(options.output, began, result);
}

function printRolledBack(output: CommonOptions["output"], began: number, result: RolledBack): void {
  const { cluster } = result;
  print(output, result, () => {
    const took = seconds(systemNow().monotonicMs - began);
    const agents = renderTable(
      ["agent", "state"],
      result.agents.map(({ agent, state }) => [agent, state]),
    );
    return `${planText(result)}${cluster} is generation ${result.generation} after ${took}\n${agents}`;
  });
}

function planText({ cluster, checkpoint, takenAt, rows }: RollbackPlan): string {
  if (checkpoint === null) return `${cluster} begins empty\n`;
  const changed = Object.entries(rows);
  const table = renderTable(["table", "rows that change"], changed);
  return `${cluster} will be reset to ${checkpoint}, taken ${takenAt ?? "at an unknown time"}\n${table}`;
}

/**
 * Formats the plan and the result of `patina region restore` and `patina region rollback` as text. Both commands
 * restart a cluster from a checkpoint as a new generation, which is the numbered period between two restores. A
 * `checkpoint` of null means that the global index is rebuilt from the regions instead.
 */
import { clusterFlag } from "@patina/health";
import { agentsOfCluster, entryAgentOf, type Fleet } from "@patina/operator";
import type { RestoredCluster, RestorePlan } from "@patina/restore";
import { counted, renderTable } from "../output.js";

const NO_ROWS = "none";

/**
 * Returns the plan that the operator sees before the restore begins. If the command runs through a tunnel, the plan
 * warns that unreachable agents may be running, and would lose their later writes. `isCopy` means that the data comes
 * from another fleet's store.
 */
export function planLines(plan: RestorePlan, fleet: Fleet, isCopy: boolean): string[] {
  const { cluster, checkpoint, takenAt, lostSeconds, rows, changed, running, damaged } = plan;
  const restart = running.length === 0 ? [] : [`restart its ${counted(running.length, "running agent")}`];
  const unreachable = agentsOfCluster(fleet, cluster).filter(({ api }) => !running.includes(api));
  if (unreachable.length > 0 && entryAgentOf(fleet) !== undefined)
    restart.push(
      `restart ${counted(unreachable.length, "agent")} that this host cannot reach and that may be RUNNING, and revert later writes there`,
    );
  const schemas = (plan.schemaFiles ?? []).map(({ severity, agents, text }) => `${severity} for ${agents}: ${text}`);
  if (checkpoint === null)
    return [`discard the index, and build it from the regions`, ...ownTablesText(plan), ...restart, ...schemas];
  return [
    `reset ${cluster} to ${checkpoint}, taken ${takenAt ?? ""}, ${lostSeconds} s ago`,
    ...restart,
    ...(running.length === 0 ? [] : [revertedText(changed, isCopy)]),
    `restore ${rowsText(rows)}`,
    ...(damaged.length === 0 ? [] : [`give up ${counted(damaged.length, "damaged checkpoint")}`]),
    ...schemas,
  ];
}

/**
 * Describes what a rebuild of the index does to the user's own tables in the global tier. A plan resumed from an
 * interrupted run of 0.4.0 lacks this information.
 */
function ownTablesText({ ownTables }: RestorePlan): string[] {
  if (ownTables === undefined) return [];
  const { kept, lost, damage } = ownTables;
  return [
    Object.keys(kept).length === 0
      ? "keep none of your own tables, because no reachable router and no intact checkpoint has a copy"
      : `keep your own tables, with these rows: ${countsText(kept)}`,
    ...(Object.keys(kept).length === 0
      ? []
      : ["put aside any later writes to those tables, so pause their writers first"]),
    ...(lost.length === 0 ? [] : [`LOSE your tables ${lost.join(", ")}: no copy of them is left`]),
    ...(damage === undefined ? [] : [`give up any of your rows that only a damaged checkpoint has: ${damage}`]),
  ];
}

function revertedText(changed: RestorePlan["changed"], isCopy: boolean): string {
  if (isCopy) return "replace all rows that the region has now";
  return countsText(changed) === NO_ROWS
    ? "revert any later writes (no changed row was found)"
    : `revert at least ${rowsText(changed)}`;
}

/** Formats row counts as `900 rows in machines, 1 row in notes`, without Patina's internal tables. */
function rowsText(counts: Readonly<Record<string, number>>): string {
  const userTables = Object.entries(counts).filter(([table]) => !table.startsWith("_patina_"));
  return userTables.map(([table, rows]) => `${counted(rows, "row")} in ${table}`).join(", ") || "no rows";
}

/**
 * The result of a run that found that the agents had already completed an earlier, interrupted restore. Such a result
 * has `resumed: "followed"`.
 */
function alreadyRestoredText({ cluster, generation }: RestoredCluster): string {
  return `This run has reverted nothing: ${cluster} was already in generation ${generation}, which an interrupted run had started.
Writes since then are kept. To revert them too, run the command once more.\n`;
}

/** Returns the text that a dry run prints after the plan. */
export function dryRunText(plan: RestoredCluster, mode: "restore" | "replace" | "rollback"): string {
  if (plan.resumed === "followed") return alreadyRestoredText(plan);
  const { cluster, checkpoint, checkpoints, storedBytes, rows, running, generation } = plan;
  const tokens =
    mode === "rollback" ? "its current tokens" : counted(plan.tokens ?? rows["_patina_tokens"] ?? 0, "token");
  const download =
    checkpoint === null
      ? ""
      : ` Each agent would download ${counted(storedBytes, "byte")} (${counted(checkpoints, "checkpoint")}).`;
  const flag = mode === "restore" && running.length > 0 ? "with --replace instead of --dry-run" : "without --dry-run";
  return `${remarks(plan)}${cluster} would start generation ${generation} with ${rowsText(rows)} and ${tokens}.${download}
Nothing was changed. To carry out the plan, run the command again ${flag}.\n`;
}

export function restoredText(result: RestoredCluster, took: string): string {
  if (result.resumed === "followed") return alreadyRestoredText(result);
  const { cluster, checkpoint, generation, rows, agents } = result;
  const table = renderTable(
    ["agent", "state", "old data"],
    agents.map(({ agent, state, quarantine }) => [agent, state, quarantine ?? "beside its node_dir, if it had any"]),
  );
  return `${cluster} is restored from ${checkpoint ?? ""} as generation ${generation} in ${took}: ${countsText(rows)}\n${remarks(result)}${table}`;
}

function resetText(plan: RestoredCluster): string {
  const { cluster, checkpoint, takenAt, changed } = plan;
  if (checkpoint === null)
    return `${cluster} begins with the apps that the regions have now, and keeps its tokens${keptText(plan)}\n`;
  const table = renderTable(["table", "rows that change, at least"], Object.entries(changed));
  return `${cluster} was reset to ${checkpoint}, taken ${takenAt ?? ""}, and keeps its tokens\n${remarks(plan)}${table}`;
}

function keptText({ ownTables }: RestorePlan): string {
  const rows = countsText(ownTables?.kept ?? {});
  return rows === NO_ROWS ? "" : ` and your own rows: ${rows}`;
}

export function rolledBackText(result: RestoredCluster, took: string): string {
  if (result.resumed === "followed") return alreadyRestoredText(result);
  const agents = renderTable(
    ["agent", "state"],
    result.agents.map(({ agent, state }) => [agent, state]),
  );
  return `${resetText(result)}${result.cluster} started generation ${result.generation} after ${took}\n${agents}`;
}

function countsText(counts: Readonly<Record<string, number>>): string {
  const userTables = Object.entries(counts).filter(([table]) => !table.startsWith("_patina_"));
  return userTables.map(([table, rows]) => `${table} ${rows}`).join(", ") || NO_ROWS;
}

/** Describes the other checkpoints that were merged into the restore, and newer ones that were skipped as damaged. */
function remarks({ cluster, merged, damaged, takenAt }: RestoredCluster): string {
  const names = damaged.map(({ checkpoint }) => checkpoint).join(", ");
  const missing =
    names === ""
      ? ""
      : `newer checkpoints are damaged (${names}): all writes since ${takenAt ?? ""} are missing, including revocations. Check \`patina token list ${clusterFlag(cluster)}\`\n`;
  return (
    merged
      .map(
        (id) =>
          `merged with ${id}, which has further writes; those writes are kept, even if their rows are counted as changed\n`,
      )
      .join("") + missing
  );
}

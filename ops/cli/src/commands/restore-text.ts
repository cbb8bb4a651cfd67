/**
 * Formats the result of `patina region restore` and `patina region rollback` as text. Both commands restart a cluster
 * from a checkpoint as a new generation, which is the numbered period between two restores. A `checkpoint` of null
 * means that the global index is rebuilt from the regions instead.
 */
import { clusterFlag } from "@patina/health";
import type { RestoredCluster, RestorePlan } from "@patina/restore";
import { counted, renderTable } from "../output.js";

export const NO_ROWS = "none";

/**
 * If the command is interrupted, the agents may still complete the restore. Running the command again then has nothing
 * left to do, and its result has `resumed: "followed"`.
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
    agents.map(({ agent, state, quarantine: dir }) => [agent, state, dir ?? "beside its node_dir, if it had any"]),
  );
  return `${cluster} is restored from ${checkpoint ?? ""} as generation ${generation} in ${took}: ${countsText(rows)}\n${remarks(result)}${table}`;
}

export function rolledBackText(result: RestoredCluster, took: string): string {
  if (result.resumed === "followed") return alreadyRestoredText(result);
  const agents = renderTable(
    ["agent", "state"],
    result.agents.map(({ agent, state }) => [agent, state]),
  );
  return `${resetText(result)}${result.cluster} started generation ${result.generation} after ${took}\n${agents}`;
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

/** Describes the other checkpoints that were merged into the restore, and newer ones that were skipped as damaged. */
function remarks({ cluster, merged, damaged, takenAt, leased }: RestoredCluster): string {
  let text = leased?.isKept === true ? "leased rows are kept, even if they are counted as changed\n" : "";
  for (const id of merged)
    text += `merged with ${id}, which has further writes; those writes are kept, even if their rows are counted as changed\n`;
  const names = damaged.map(({ checkpoint }) => checkpoint).join(", ");
  if (names !== "")
    text += `newer checkpoints are damaged (${names}): all writes since ${takenAt ?? ""} are missing, including revocations. Check \`patina token list ${clusterFlag(cluster)}\`\n`;
  return text;
}

/** Formats row counts as `900 rows in machines, 1 row in notes`, without Patina's internal tables. */
export function rowsText(counts: Readonly<Record<string, number>>): string {
  const userTables = Object.entries(counts).filter(([table]) => !table.startsWith("_patina_"));
  return userTables.map(([table, rows]) => `${counted(rows, "row")} in ${table}`).join(", ") || "no rows";
}

/** Like `rowsText`, in the shorter form `machines 900, notes 1`. */
export function countsText(counts: Readonly<Record<string, number>>): string {
  const userTables = Object.entries(counts).filter(([table]) => !table.startsWith("_patina_"));
  return userTables.map(([table, rows]) => `${table} ${rows}`).join(", ") || NO_ROWS;
}

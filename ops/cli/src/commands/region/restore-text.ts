/**
 * Words the plan and the result of `patina region restore` and `patina region rollback`. The plan has one line per
 * consequence, such as "switch its 3 running agents to the restored data".
 */
import { printable } from "@patina/base";
import { abbreviatedList, clusterFlag } from "@patina/health";
import { agentsOfCluster, entryAgentOf, type Fleet } from "@patina/operator";
import { needsForce, type RestoredCluster, type RestorePlan, switchingLines } from "@patina/restore";
import { counted, renderTable } from "../../output.ts";

/** `isCopy` means that the data comes from another fleet's store. */
export function planLines(plan: RestorePlan, fleet: Fleet, isCopy: boolean): string[] {
  const { cluster, checkpoint, takenAt, lostSeconds, rows, changed, running, damaged } = plan;
  const schemas = schemaLines(plan);
  const switching = [...agentLines(plan, fleet), ...switchingLines(plan), ...evictionLines(plan)];
  if (checkpoint === null)
    return ["discard the index, and build it from the regions", ...userTableLines(plan), ...switching, ...schemas];
  const lines = [`reset ${cluster} to ${checkpoint}, taken ${takenAt ?? ""}, ${lostSeconds} s ago`, ...switching];
  if (running.length > 0) lines.push(revertedText(changed, isCopy));
  lines.push(...leaseLines(plan), `restore ${rowsText(rows)}`);
  if (damaged.length > 0) lines.push(`give up ${counted(damaged.length, "damaged checkpoint")}`);
  return [...lines, ...schemas];
}

/** Unreachable agents may be running if the command uses a tunnel, or if their checkpoints are recent. */
function agentLines({ cluster, running, mayBeRunning }: RestorePlan, fleet: Fleet): string[] {
  const lines: string[] = [];
  if (running.length > 0) lines.push(`switch its ${counted(running.length, "running agent")} to the restored data`);
  const unreachable = agentsOfCluster(fleet, cluster).filter(({ api }) => !running.includes(api));
  const isThroughTunnel = entryAgentOf(fleet) !== undefined;
  if (unreachable.length > 0 && isThroughTunnel)
    lines.push(
      `switch ${counted(unreachable.length, "agent")} that this host cannot reach and that may be RUNNING, and revert later writes there`,
    );
  if (mayBeRunning !== undefined)
    lines.push(
      `warning: no agent of ${cluster} responds, but one took a checkpoint ${mayBeRunning.ageSeconds} s ago. Any agents that are still running will be ROLLED BACK`,
    );
  return lines;
}

function evictionLines({ cluster, evicted }: RestorePlan): string[] {
  if (evicted === undefined) return [];
  const { hosts, apps, appCount } = evicted;
  const verb = hosts.length === 1 ? "is" : "are";
  const lines = [`evict ${counted(hosts.length, "host")} that ${verb} not running: ${printable(hosts.join(", "))}`];
  if (appCount > 0)
    lines.push(
      `warning: ${counted(appCount, "app")} ${appCount === 1 ? "runs" : "run"} only there, and will have no endpoints in ${cluster} until a host returns: ${printable(abbreviatedList(apps, appCount))}`,
    );
  return lines;
}

/**
 * Describes what a rebuild of the index does to the user's own tables in the global tier. A plan resumed from an
 * interrupted run of 0.4.0 lacks this information.
 */
function userTableLines({ ownTables }: RestorePlan): string[] {
  if (ownTables === undefined) return [];
  const { kept, lost, damage } = ownTables;
  const lines: string[] = [];
  if (Object.keys(kept).length === 0) {
    lines.push("keep none of your own tables, because no reachable router and no intact checkpoint has a copy");
  } else {
    lines.push(`keep your own tables, with these rows: ${countsText(kept)}`);
    lines.push("put aside any later writes to those tables, so pause their writers first");
  }
  if (lost.length > 0) lines.push(`LOSE your tables ${lost.join(", ")}: no copy of them is left`);
  if (damage !== undefined) lines.push(`give up any of your rows that only a damaged checkpoint has: ${damage}`);
  return lines;
}

function schemaLines({ schemaChange, schemaFiles = [] }: RestorePlan): string[] {
  const { removes = [], redefines = [], adds = [] } = schemaChange ?? {};
  return [
    ...removes.map((name) => `REMOVE ${kindOf(name)} ${name}`),
    ...redefines.map((name) => `redefine ${name}`),
    ...adds.map((what) => `add ${what}`),
    ...schemaFiles.map(({ severity, agents, text }) => `${severity} for ${agents}: ${text}`),
  ];
}

/** `name` has the form `notes`, `machines.zone` or `machines.@app`. */
function kindOf(name: string): string {
  if (name.includes(".@")) return "annotation";
  return name.includes(".") ? "column" : "table";
}

function revertedText(changed: RestorePlan["changed"], isCopy: boolean): string {
  if (isCopy) return "replace all rows that the region has now";
  return countsText(changed) === NO_ROWS
    ? "revert any later writes (no changed row was found)"
    : `revert at least ${rowsText(changed)}`;
}

const NAMED_MAX = 5;

/** The plan's lines about leases. They follow the line that counts all reverted rows. */
function leaseLines({ leased }: RestorePlan): string[] {
  if (leased === undefined) return [];
  const counts = Object.entries(leased.rows);
  const total = counts.reduce((sum, [, rows]) => sum + rows, 0);
  const named = counts.slice(0, NAMED_MAX).map(([lease, rows]) => `${rows} of ${lease}`);
  const changed = `${counted(total, "changed row")} (${abbreviatedList(named, counts.length)})`;
  const lines: string[] = [];
  if (leased.isKept) lines.push(`keep leased rows as they are now${total > 0 ? `, which exempts ${changed}` : ""}`);
  else
    lines.push(
      `warning: revert leased rows too${total > 0 ? `, which affects ${changed}` : ""}. Dead machines may return as passing, and running machines may disappear, until their registrars and schedulers write them again`,
    );
  if (leased.unreverted !== undefined)
    lines.push(
      `warning: the previous restore reverts leased rows. These agents have yet to apply it, and keep their rows only if this restore commits before they switch: ${leased.unreverted}`,
    );
  if (leased.outdated !== undefined)
    lines.push(`warning: these agents have missed a restore, so their leased rows are not kept: ${leased.outdated}`);
  const unread = abbreviatedList(leased.unread.slice(0, NAMED_MAX), leased.unread.length);
  if (leased.unread.length > 0) lines.push(`warning: the leased rows of ${unread} could not be counted`);
  return lines;
}

const NO_ROWS = "none";

/**
 * If the command is interrupted, the agents may still complete the restore. Running the command again then has nothing
 * left to do, and its result has `resumed: "followed"`.
 */
function alreadyRestoredText({ cluster, generation, agents }: RestoredCluster): string {
  // While an agent is not back, the next run would only wait for it again.
  const isFinished = agents.every(({ state }) => state !== "not back");
  return `This run has reverted nothing: ${cluster} was already in generation ${generation}, which an earlier run had started.
Writes since then are kept.${isFinished ? " To revert them too, run the command once more." : ""}\n`;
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
  const condition = needsForce(plan) ? " Too many agents cannot restore now, so fix them first, or add --force." : "";
  return `${remarks(plan)}${cluster} would start generation ${generation} with ${rowsText(rows)} and ${tokens}.${download}
Nothing was changed. To carry out the plan, run the command again ${flag}.${condition}\n`;
}

export function restoredText(result: RestoredCluster, took: string): string {
  if (result.resumed === "followed") return alreadyRestoredText(result);
  const { cluster, checkpoint, generation, rows, agents } = result;
  const table = renderTable(
    ["agent", "state", "old data"],
    agents.map(({ agent, state, quarantine: dir }) => [agent, state, dir ?? "beside its node_dir, if it had any"]),
  );
  if (hasNoAgentSwitched(result)) return pendingText(result) + table;
  return `${cluster} is restored from ${checkpoint ?? ""} as generation ${generation} in ${took}: ${countsText(rows)}\n${remarks(result)}${table}`;
}

export function rolledBackText(result: RestoredCluster, took: string): string {
  if (result.resumed === "followed") return alreadyRestoredText(result);
  const agents = renderTable(
    ["agent", "state"],
    result.agents.map(({ agent, state }) => [agent, state]),
  );
  if (hasNoAgentSwitched(result)) return pendingText(result) + agents;
  return `${resetText(result)}${result.cluster} started generation ${result.generation} after ${took}\n${agents}`;
}

function hasNoAgentSwitched({ started, agents }: RestoredCluster): boolean {
  return !started && agents.some(({ state }) => state === "not back");
}

function pendingText({ cluster, generation }: RestoredCluster): string {
  return `Generation ${generation} of ${cluster} is committed, but no agent has switched to it. It cannot be cancelled: each agent switches as soon as it can.\n`;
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
  const exemptsRows = leased?.isKept === true && Object.keys(leased.rows).length + leased.unread.length > 0;
  let text = exemptsRows ? "leased rows are kept, even if they are counted as changed\n" : "";
  for (const id of merged)
    text += `merged with ${id}, which has further writes; those writes are kept, even if their rows are counted as changed\n`;
  const names = damaged.map(({ checkpoint }) => checkpoint).join(", ");
  if (names !== "")
    text += `newer checkpoints are damaged (${names}): all writes since ${takenAt ?? ""} are missing, including revocations. Check \`patina token list ${clusterFlag(cluster)}\`\n`;
  return text;
}

/** Formats row counts as `900 rows in machines, 1 row in notes`, without Patina's internal tables. */
function rowsText(counts: Readonly<Record<string, number>>): string {
  const userTables = Object.entries(counts).filter(([table]) => !table.startsWith("_patina_"));
  return userTables.map(([table, rows]) => `${counted(rows, "row")} in ${table}`).join(", ") || "no rows";
}

/** Like `rowsText`, in the shorter form `machines 900, notes 1`. */
function countsText(counts: Readonly<Record<string, number>>): string {
  const userTables = Object.entries(counts).filter(([table]) => !table.startsWith("_patina_"));
  return userTables.map(([table, rows]) => `${table} ${rows}`).join(", ") || NO_ROWS;
}

/**
 * Words the plan that the operator sees before `patina region restore` or `patina region rollback` begins. The plan has
 * one line per consequence, such as "restart its 3 running agents". It either resets a cluster to a checkpoint or, if
 * `checkpoint` is null, rebuilds the global index from the regions.
 */
import { agentsOfCluster, entryAgentOf, type Fleet } from "@patina/operator";
import { type RestorePlan, switchingLines } from "@patina/restore";
import { counted } from "../output.js";
import { leaseLines } from "./restore-leases-text.js";
import { countsText, NO_ROWS, rowsText } from "./restore-text.js";

/** `isCopy` means that the data comes from another fleet's store. */
export function planLines(plan: RestorePlan, fleet: Fleet, isCopy: boolean): string[] {
  const { cluster, checkpoint, takenAt, lostSeconds, rows, changed, running, damaged } = plan;
  const schemas = schemaLines(plan);
  const restart = [...restartLines(plan, fleet), ...switchingLines(plan)];
  if (checkpoint === null)
    return ["discard the index, and build it from the regions", ...userTableLines(plan), ...restart, ...schemas];
  const lines = [`reset ${cluster} to ${checkpoint}, taken ${takenAt ?? ""}, ${lostSeconds} s ago`, ...restart];
  if (running.length > 0) lines.push(revertedText(changed, isCopy));
  lines.push(...leaseLines(plan), `restore ${rowsText(rows)}`);
  if (damaged.length > 0) lines.push(`give up ${counted(damaged.length, "damaged checkpoint")}`);
  return [...lines, ...schemas];
}

/** Unreachable agents may be running if the command uses a tunnel, or if their checkpoints are recent. */
function restartLines({ cluster, running, mayBeRunning }: RestorePlan, fleet: Fleet): string[] {
  const lines: string[] = [];
  if (running.length > 0) lines.push(`restart its ${counted(running.length, "running agent")}`);
  const unreachable = agentsOfCluster(fleet, cluster).filter(({ api }) => !running.includes(api));
  const isThroughTunnel = entryAgentOf(fleet) !== undefined;
  if (unreachable.length > 0 && isThroughTunnel)
    lines.push(
      `restart ${counted(unreachable.length, "agent")} that this host cannot reach and that may be RUNNING, and revert later writes there`,
    );
  if (mayBeRunning !== undefined)
    lines.push(
      `warning: no agent of ${cluster} responds, but one took a checkpoint ${mayBeRunning.ageSeconds} s ago. Any agents that are still running will be ROLLED BACK`,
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

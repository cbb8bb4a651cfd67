/**
 * Renders the text output of `patina apps resolve`: the lookup's result, a table of the regions that run the app, a
 * table of its machines (instances), and the regions that are missing from the answer. A region's `class` is `serving`
 * or `standby`, and its `grade` says how fresh the information about it is.
 */
import { printable } from "@patina/base";
import type { Answer, API } from "@patina/contract";
import { defaultEndpointRules, type MachineRow, demotedRows, rowOutOfServiceReason } from "@patina/endpoints";
import { pc } from "../colours.js";
import { renderTable } from "../output.js";

export type PlacementDocument = Answer<typeof API.getPlacement>;
type PlacedRegion = PlacementDocument["regions"][number];

const INSTANCES_SHOWN = 8;

export function placementText(app: string, { result, complete, regions, missing }: PlacementDocument): string {
  let text = `${printable(app)}: ${colouredResult(result)}${complete ? "" : pc.dim(" (incomplete)")}\n`;
  if (regions.length > 0)
    text += renderTable(["region", "class", "grade", "age", "source", "machines", "note"], regions.map(regionRow));
  const machines = regions.flatMap(machineRows);
  if (machines.length > 0) text += `\n${renderTable(["region", "machine", "state", "worker", "address"], machines)}`;
  for (const { region, reason } of missing) text += `${pc.yellow("missing")} ${region}: ${reason}\n`;
  return text;
}

function colouredResult(result: PlacementDocument["result"]): string {
  if (result === "found") return pc.green(result);
  return result === "absent" ? pc.yellow(result) : pc.red(result);
}

function regionRow(placed: PlacedRegion): unknown[] {
  const age = `${(placed.ageMs / 1000).toFixed(1)} s`;
  const remarks = [placed.contact, placed.note].filter(Boolean).join(": ");
  return [placed.region, placed.class, placed.grade, age, placed.source, placed.instances.length, remarks];
}

function machineRows(placed: PlacedRegion): unknown[][] {
  const { region, instances } = placed;
  // These machines get no traffic because their host's latest changes may be missing, and others can replace them.
  const unconfirmed = demotedRows(placed, defaultEndpointRules);
  const rows = instances.slice(0, INSTANCES_SHOWN).map((row) => {
    const noTrafficReason = unconfirmed.has(row) ? "unconfirmed" : rowOutOfServiceReason(placed, row);
    return [region, row["id"], row["state"], workerCell(row, noTrafficReason), row["address"]];
  });
  const omitted = instances.length - rows.length;
  if (omitted > 0) rows.push([region, `and ${omitted} more (-o json lists all)`, "", "", ""]);
  return rows;
}

/** The worker's name is followed by the reason, if any, why its machine gets no traffic, as in `iad-1 (drained)`. */
function workerCell({ worker }: MachineRow, reasonCode: string | undefined): unknown {
  if (reasonCode === undefined) return worker;
  const reason = reasonCode.replace("worker-", "").replace("-", " ");
  return `${typeof worker === "string" ? worker : ""} (${reason})`;
}

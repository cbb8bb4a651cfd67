/**
 * A machine moves from iad to fra in steps: fra creates the new row (`arrive`), iad deletes the old row (`depart`), and
 * the move is recorded as finished. A crash or a restore can leave a step undone. This file has the messages that
 * `patina verify` and `patina move --settle` print about such a move: a problem, in which "it" is the machine, and a
 * remedy.
 */
import { AppError } from "@patina/base";
import { shellWord } from "@patina/health";
import type { MoveStep, SettlementPlan } from "@patina/moves";
import { isDenied } from "./find-agent.ts";
import type { MachineKey } from "./move-regions.ts";

export interface MoveProblem {
  readonly problem: string;
  readonly remedy: string;
}

export const SETTLE = "Run `patina move --settle`.";

export function problemOfPlan(plan: Exclude<SettlementPlan, { kind: "step" }>, key: MachineKey): MoveProblem {
  switch (plan.kind) {
    case "ambiguous":
      return {
        problem: `${plan.regions.join(" and ")} each have a machine of this id`,
        remedy: `Delete or rename the one that does not run. ${SETTLE}`,
      };
    case "occupied":
      return {
        problem: `${plan.region} has lost its row, and another app uses its id there`,
        remedy: `Delete or rename that app's machine. ${SETTLE}`,
      };
    case "orphaned":
      return {
        problem: `it was deleted in ${plan.home} during its move, and ${plan.region} still has its old row`,
        remedy: `If it runs, name its worker: \`${moveCommandFor(key)} --to WORKER\`. If not, delete that row. ${SETTLE}`,
      };
    case "unread":
      return { problem: "its move waits for a region that does not answer", remedy: `Start that region. ${SETTLE}` };
  }
}

export function problemOfError(thrown: unknown): MoveProblem {
  if (!(thrown instanceof AppError)) throw thrown;
  return { problem: thrown.message, remedy: isDenied(thrown) ? `${thrown.hint ?? ""} ${SETTLE}` : SETTLE };
}

export function lostRowProblem(step: MoveStep, key: MachineKey): MoveProblem {
  return {
    problem: `${describeMissingStep(step)}, and its worker is down`,
    remedy: `If it runs, name its worker: \`${moveCommandFor(key)} --to WORKER\`. If not: \`${moveCommandFor(key)} --settle --abandon\`.`,
  };
}

/** Describes what is wrong until this step is performed. `note.region` is the other end of the move. */
export function describeMissingStep({ kind, region, note }: MoveStep): string {
  if (kind === "arrive") return `${region} has lost its row, which came from ${note.region}`;
  if (kind === "depart") return `${region} still has its old row, though it has moved to ${note.region}`;
  return `${region} has not noted the end of its move`;
}

export function moveCommandFor({ id, table }: MachineKey): string {
  return `patina move ${shellWord(id)}${table === "machines" ? "" : ` --table ${table}`}`;
}

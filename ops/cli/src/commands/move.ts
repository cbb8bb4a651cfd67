/**
 * Implements `patina move`, which transfers a machine's row to another worker, in the same region or another one. It
 * does not start or stop the machine itself. A move between regions takes several steps, so an interruption or a
 * restore can leave it unfinished, or "open". `--settle` completes or cancels such moves.
 */
import type { PatinaClient } from "@patina/api/client";
import { AppError, EXIT } from "@patina/base";
import { GLOBAL_CLUSTER, moveMachine, settleMoves } from "@patina/operator";
import { type Command, Option } from "commander";
import { pc } from "../colours.ts";
import { withDestructiveOptions, type DestructiveFlags, confirmUnlessDryRun } from "../operations/destructive.ts";
import { CommandAuditEvent } from "../operations/operation.ts";
import { type CommonOptions, loadFleet, withCommon } from "../options/options.ts";
import { note, print } from "../output.ts";
import { assertLossesConfirmed, localAppsAt, LOSING_LOCAL_APPS, lossesOfDeparture } from "../steps/local-app-losses.ts";
import { movesText } from "../steps/moves-text.ts";

interface MoveFlags extends CommonOptions, Omit<DestructiveFlags, "output"> {
  readonly to?: string;
  readonly app?: string;
  readonly settle?: boolean;
  readonly abandon?: boolean;
  readonly region?: string;
  readonly set: readonly string[];
  readonly table?: string;
}

const TABLE = "machines";

export function addMove(program: Command): void {
  const command = program
    .command("move")
    .argument("[machine]", "the machine's id")
    .option("--to <worker>", "the destination worker")
    .option("--region <region>", "the destination worker's region, if several regions have a worker with that name")
    .option("--set <column=value...>", "change these columns during the move, such as address=10.0.0.8:80", [])
    .option("--table <table>", `the machine's table (default: ${TABLE}, or every table when settling all moves)`)
    .option("--app <app>", "the machine's app, if several apps have a machine with that id")
    .addOption(
      new Option("--settle", "complete or cancel the unfinished move of this machine, or of all machines").conflicts([
        "to",
        "region",
        "app",
        "set",
      ]),
    )
    .addOption(
      new Option("--abandon", "with --settle: abandon machines whose row is lost and whose worker is down").conflicts(
        "to",
      ),
    );
  withDestructiveOptions(withCommon(command), { onlyWith: "abandon", alsoConfirms: LOSING_LOCAL_APPS }).action(move);
}

async function move(id: string | undefined, options: MoveFlags): Promise<void> {
  if (options.settle === true) return settle(id, options);
  const { to, region, app, table = TABLE, output } = options;
  if (id === undefined || to === undefined) {
    const hint = "Write `patina move MACHINE --to WORKER`, or `patina move --settle`.";
    throw new AppError("bad-request", `a move needs ${id === undefined ? "a machine" : "--to"}`, { hint });
  }
  const set = Object.fromEntries(options.set.map(assignmentIn));
  const fleet = await loadFleet(options);
  const beforeLeaving = async (from: string, agent: PatinaClient, movedApp: string): Promise<void> => {
    if (!(await localAppsAt(agent)).has(movedApp)) return;
    const losses = await lossesOfDeparture({ region: from, agent, apps: [movedApp], isLeaving: (it) => it.id === id });
    assertLossesConfirmed(losses, options);
    for (const loss of losses) note(`${pc.yellow("warning")} ${loss}`);
  };
  const say = (text: string): void => note(pc.dim(text));
  const moved = await moveMachine({ fleet, id, table, to, region, app, set, say, beforeLeaving });
  for (const warning of moved.warnings) note(`${pc.yellow("warning")} ${warning}`);
  print(output, moved, () => movedText(moved));
}

function movedText({ id, worker, region, cancelled }: Awaited<ReturnType<typeof moveMachine>>): string {
  const runs = `${id} runs on ${worker} in ${region}`;
  if (cancelled === undefined) return `${runs}. Stop it on its old worker.\n`;
  // This move has cancelled an earlier, open move. Suppose that a move from iad-1 (`cancelled.worker`) to fra
  // (`cancelled.to`) was interrupted, and the operator has now moved the machine to iad-2 instead. The machine may
  // still be running on iad-1, and may already have been started in fra.
  const stopHint = cancelled.worker === null || cancelled.worker === worker ? "" : ` Stop it on ${cancelled.worker}.`;
  return `the move to ${cancelled.to} is cancelled: ${runs}.${stopHint} If you have started it in ${cancelled.to}, stop it there.\n`;
}

/** Completes or cancels the open move of the machine `id`, or all open moves if `id` is undefined. */
async function settle(id: string | undefined, options: MoveFlags): Promise<void> {
  const { table, abandon: abandons, output } = options;
  const only = id === undefined ? undefined : [{ table: table ?? TABLE, id }];
  const wanted = { fleet: await loadFleet(options), only, table };
  const event = new CommandAuditEvent(wanted.fleet, GLOBAL_CLUSTER, "abandon", id ?? "open moves");
  const plan = `settle the open moves${id === undefined ? "" : ` of ${id}`}, and abandon machines whose row is lost and whose worker is down`;
  // Only `--abandon` is destructive, so only `--abandon` announces a plan and records an audit event.
  const mayWrite = abandons !== true || (await confirmUnlessDryRun(options, [plan]));
  if (mayWrite && abandons === true) await event.begin("Run the command again to settle the remaining moves.");
  const moves = await event.runAndRecordOutcome(async () => settleMoves({ ...wanted, mayWrite, abandons }));
  print(output, moves, () => movesText(moves) || "no move is open\n");
  if (moves.unread.length > 0) process.exitCode = EXIT.unreachable;
  else if (moves.open.length > 0) process.exitCode = EXIT.findings;
}

function assignmentIn(text: string): [string, string] {
  const at = text.indexOf("=");
  if (at > 0) return [text.slice(0, at), text.slice(at + 1)];
  throw new AppError("bad-request", `--set ${text} has no value`, { hint: "Write --set COLUMN=VALUE." });
}

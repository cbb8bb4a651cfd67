/** `patina move` gives a machine to another worker, also in another region. */
import { AppError } from "@patina/base";
import { moveMachine } from "@patina/fleet";
import type { Command } from "commander";
import { pc } from "../colours.js";
import { note, print } from "../output.js";
import { type CommonOptions, fleetOf, withCommon } from "./options.js";

interface MoveFlags extends CommonOptions {
  readonly to: string;
  readonly region?: string;
  readonly set: readonly string[];
  readonly table: string;
}

export function addMove(program: Command): void {
  const command = program
    .command("move")
    .description("give a machine to another worker, in its region or in another one")
    .argument("<machine>", "the machine's id")
    .requiredOption("--to <worker>", "the worker that receives it")
    .option("--region <region>", "the worker's region, if several have a worker of that name")
    .option("--set <column=value...>", "columns that change with the move, such as address=10.0.0.8:80", [])
    .option("--table <table>", "the table of the machine", "machines");
  withCommon(command).action(move);
}

async function move(id: string, options: MoveFlags): Promise<void> {
  const { to, region, table, output } = options;
  const set = Object.fromEntries(options.set.map(assignmentIn));
  const fleet = await fleetOf(options);
  const moved = await moveMachine({ fleet, id, table, to, region, set, say: (text) => note(pc.dim(text)) });
  print(output, moved, () => `${id} runs on ${moved.worker} in ${moved.region}. Stop it on its old worker.\n`);
}

function assignmentIn(text: string): [string, string] {
  const at = text.indexOf("=");
  if (at > 0) return [text.slice(0, at), text.slice(at + 1)];
  throw new AppError("bad-request", `--set ${text} has no value`, { hint: "Write --set COLUMN=VALUE." });
}

/** The command line of a run that draws its events from a seed: `faults` and `year`. */
import { parseArgs, type ParseArgsConfig } from "node:util";
import { messageOf } from "@patina/base";
import type { Choice } from "./plan.ts";

const INTERRUPTED = 130;
const OPTIONS = {
  seed: { type: "string", default: "1" },
  seeds: { type: "string", default: "1" },
  only: { type: "string", default: "" },
  without: { type: "string", default: "" },
  keep: { type: "boolean", default: false },
  help: { type: "boolean", short: "h", default: false },
} as const;

export interface Order extends Choice {
  readonly seeds: readonly number[];
  readonly isKept: boolean;
}

export interface SeededCommand<Own> {
  readonly name: string;
  /** What its plans are made of, in the singular, and the kinds of that. */
  readonly event: string;
  readonly kinds: readonly string[];
  /** Its own options, and their part of the usage. */
  readonly options: NonNullable<ParseArgsConfig["options"]>;
  readonly usage: string;
  /** Throws if a value is wrong. */
  readonly parse: (values: Readonly<Record<string, unknown>>) => Own;
  /** Returns the exit status. */
  readonly run: (order: Order & Own) => Promise<number>;
}

/** Returns the exit status. */
export async function runSeeded<Own>(command: SeededCommand<Own>, args: readonly string[]): Promise<number> {
  const { name, event, kinds } = command;
  const usage = `usage: npm run scenarios -- ${name} [--seed N] [--seeds K] [--only LIST] [--without LIST] [--keep] ${command.usage}
  Each item of LIST is one ${event}, or a number from a run. Commas separate them. There are
  ${kinds.join(" ")}\n`;
  let order: (Order & Own) | undefined;
  try {
    order = parseOrder(command, args);
  } catch (thrown) {
    process.stderr.write(`${messageOf(thrown)}\n\n${usage}`);
    return 2;
  }
  if (order !== undefined) return command.run(order);
  process.stderr.write(usage);
  return 0;
}

/** Prints the verdict on each seed and on all. `play` returns an exit status, as does this. */
export async function playSeeds(seeds: readonly number[], play: (seed: number) => Promise<number>): Promise<number> {
  const failed: number[] = [];
  for (const seed of seeds) {
    const status = await play(seed);
    if (status === INTERRUPTED) return status;
    if (status !== 0) failed.push(seed);
    process.stdout.write(`seed ${seed}: ${status === 0 ? "ok" : "FAILED"}\n`);
  }
  const result = failed.length === 0 ? "all passed" : `failed: ${failed.join(", ")}`;
  if (seeds.length > 1) process.stdout.write(`${seeds.length} seeds, ${result}\n`);
  return failed.length === 0 ? 0 : 1;
}

/** Undefined if only the usage is wanted. */
function parseOrder<Own>(command: SeededCommand<Own>, args: readonly string[]): (Order & Own) | undefined {
  const { values } = parseArgs({ args: [...args], options: { ...command.options, ...OPTIONS } });
  if (values.help) return undefined;
  const [first, count] = [Number(values.seed), Number(values.seeds)];
  if (![first, count].every(Number.isSafeInteger) || count < 1) throw new Error("a seed is a whole number");
  const [only = [], without = []] = [values.only, values.without].map((list) => list.split(",").filter(Boolean));
  const unknown = [...only, ...without].find((name) => !/^\d+$/.test(name) && !command.kinds.includes(name));
  if (unknown !== undefined) throw new Error(`there is no ${command.event} ${unknown}`);
  const seeds = Array.from({ length: count }, (_, n) => first + n);
  return { seeds, only, without, isKept: values.keep, ...command.parse(values) };
}

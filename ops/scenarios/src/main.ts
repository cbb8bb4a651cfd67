/**
 * `npm run scenarios [-- NAME…] [--list] [--seed N] [--short] [--members N] [--keep]`: replays failures of other systems in
 * simulation, and plays faults of real machines on real agents, each in its own namespaces.
 * Exits with 1 if a scenario fails. `faults`, `year`, `single-faults` and `rollback` are not among the scenarios, and have
 * options of their own.
 */
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { messageOf } from "@patina/base";
import { runInSandbox, whyNoRealNetwork } from "@patina/testkit";
import { FAULTS_COMMAND } from "./faults/command.ts";
import { SCENARIOS } from "./list.ts";
import { REAL_SCENARIOS } from "./real/list.ts";
import { runRollback } from "./rollback/command.ts";
import { runSeeded } from "./runner/command.ts";
import type { Scenario } from "./scenario.ts";
import { runSingleFaults } from "./single-faults/command.ts";
import { YEAR_COMMAND } from "./year/command.ts";

const SANDBOXED = fileURLToPath(new URL("./real/sandboxed.ts", import.meta.url));
const INTERRUPTED = 130;
const USAGE = "usage: npm run scenarios -- [NAME…] [--list] [--seed N] [--short] [--members N] [--keep]\n";
const NAMES = [...SCENARIOS.map(({ id }) => id), ...REAL_SCENARIOS.map(({ name }) => name)];

const [first, ...rest] = process.argv.slice(2);
if (first === "faults") process.exit(await runSeeded(FAULTS_COMMAND, rest));
if (first === "year") process.exit(await runSeeded(YEAR_COMMAND, rest));
if (first === "single-faults") process.exit(await runSingleFaults(rest));
if (first === "rollback") process.exit(await runRollback(rest));

const { values, positionals } = parseOrder();

const isChosen = (name: string): boolean => positionals.length === 0 || positionals.includes(name);
const simulated = SCENARIOS.filter(({ id }) => isChosen(id));
const real = REAL_SCENARIOS.filter(({ name }) => isChosen(name));

if (values.help) {
  process.stdout.write(helpText());
} else if (values.list) {
  for (const { id, title } of SCENARIOS) process.stdout.write(`${id.padEnd(16)} ${title}\n`);
  for (const { name, title } of REAL_SCENARIOS) process.stdout.write(`${name.padEnd(16)} ${title}\n`);
  process.stdout.write(`${"faults".padEnd(16)} random faults for minutes, while clients write (\`faults --help\`)\n`);
  process.stdout.write(`${"year".padEnd(16)} a fleet's operations and accidents of a year (\`year --help\`)\n`);
  process.stdout.write(
    `${"single-faults".padEnd(16)} what each single fault costs requests (\`single-faults --help\`)\n`,
  );
  process.stdout.write(`${"rollback".padEnd(16)} what a rollback costs requests and writes (\`rollback --help\`)\n`);
} else if (isValidOrder()) {
  const areGood = simulated.map(simulate);
  process.exitCode = (await playAll()) || (areGood.includes(false) ? 1 : 0);
} else {
  process.stderr.write(helpText());
  process.exitCode = 2;
}

function parseOrder() {
  const options = {
    list: { type: "boolean", default: false },
    seed: { type: "string", default: "1" },
    short: { type: "boolean", default: false },
    members: { type: "string" },
    keep: { type: "boolean", default: false },
    help: { type: "boolean", short: "h", default: false },
  } as const;
  try {
    return parseArgs({ options, allowPositionals: true });
  } catch (thrown) {
    process.stderr.write(`${messageOf(thrown)}\n\n${helpText()}`);
    process.exit(2);
  }
}

function helpText(): string {
  return `${USAGE}  NAME is one of ${NAMES.join(" ")}\n`;
}

function isValidOrder(): boolean {
  const members = Number(values.members ?? 2);
  const areKnown = positionals.every((name) => NAMES.includes(name));
  return areKnown && Number.isSafeInteger(Number(values.seed)) && Number.isInteger(members) && members >= 2;
}

function simulate({ id, title, play }: Scenario): boolean {
  const problems = play(Number(values.seed));
  process.stdout.write(`${problems.length === 0 ? "ok    " : "FAILED"} ${id.padEnd(4)} ${title}\n`);
  for (const problem of problems) process.stdout.write(`            ${problem}\n`);
  return problems.length === 0;
}

async function playAll(): Promise<number> {
  const cannot = real.length === 0 ? undefined : whyNoRealNetwork();
  const options = [values.short ? "short" : "full", values.members ?? ""];
  let status = 0;
  for (const { name } of real) {
    if (cannot !== undefined) {
      process.stdout.write(`${name}: skipped: ${cannot}\n`);
      continue;
    }
    const ended = await runInSandbox(SANDBOXED, [name, ...options], values.keep);
    if (ended === INTERRUPTED) return ended;
    if (ended !== 0) status = 1;
  }
  return status;
}

/**
 * `npm run proof:turn` runs the long proofs that CI runs for the last commit. They run one at a time: an observer judges fleets by
 * seconds, and two fleets on two cores make each other late.
 */
import { execFileSync, spawnSync } from "node:child_process";
import { relative } from "node:path";
import { parseArgs } from "node:util";
import { root } from "../build/step.mjs";
import { runWithin, singleFaultsOf, turnAt, turnOf, TURNS } from "./rotation.mjs";

const USAGE = `usage: npm run proof:turn -- [--list] [--turn 1-${TURNS} | --commit COMMIT] [--minutes N]

  --list       only prints the proofs
  --turn       the turn to run; by default that of the day on which HEAD, or COMMIT, was written
  --minutes    ends the turn after so many minutes, and names the proofs that have not finished
`;
const VITEST = "node_modules/vitest/vitest.mjs";
const CONFIG = ["--config", "ops/dev/vitest.config.ts"];
const RELEASE = {
  name: "the tour on the oldest and the newest Node",
  command: ["npm", "run", "release", "--", "20.19.0", "26"],
};

const options = { cwd: root, env: { ...process.env, NO_COLOR: "1", PATINA_SUITE: "long" } };
const outputOf = (program, ...args) => execFileSync(program, args, { ...options, encoding: "utf8", stdio: "pipe" });
const say = (line) => process.stdout.write(`${line}\n`);

function readArguments() {
  try {
    const { values } = parseArgs({
      options: {
        list: { type: "boolean" },
        turn: { type: "string" },
        commit: { type: "string" },
        minutes: { type: "string" },
      },
    });
    const writtenAt = () => outputOf("git", "log", "-1", "--format=%at", values.commit ?? "HEAD", "--");
    const [turn, minutes] = [Number(values.turn ?? turnAt(Number(writtenAt()))), Number(values.minutes ?? Infinity)];
    if (!Number.isInteger(turn) || turn < 1 || turn > TURNS) throw new Error(`there is no turn ${values.turn}`);
    if (!(minutes >= 0)) throw new Error(`${values.minutes} is not a number of minutes`);
    return { turn, minutes, isList: values.list === true };
  } catch (thrown) {
    process.stderr.write(`${thrown.message}\n\n${USAGE}`);
    return process.exit(2);
  }
}

function allProofs() {
  const files = JSON.parse(outputOf(process.execPath, VITEST, "list", ...CONFIG, "--filesOnly", "--json"));
  const names = files.map(({ file }) => relative(root, file)).sort((a, b) => (a < b ? -1 : 1));
  return [...names.map((name) => ({ name, command: [process.execPath, VITEST, "run", ...CONFIG, name] })), RELEASE];
}

/** The status with which `timeout` says that it has ended the command, and every process that this has started. */
const TIMED_OUT = 124;

function run({ name, command }, seconds) {
  say(`\nproof: ${name}`);
  const [program, ...args] = seconds === Infinity ? command : ["timeout", "--kill-after=20", `${seconds}s`, ...command];
  const { status } = spawnSync(program, args, { ...options, stdio: "inherit" });
  return status === 0 ? "passed" : status === TIMED_OUT ? "unreached" : "failed";
}

const { turn, minutes, isList } = readArguments();
// The table comes first, so that a turn without enough time still reaches it.
const proofs = [singleFaultsOf(turn), ...allProofs().filter(({ name }) => turnOf(name) === turn)];
say(`turn ${turn} of ${TURNS}:${proofs.map(({ name }) => `\n  ${name}`).join("")}`);
if (!isList) {
  const { passed, failed, unreached } = runWithin(proofs, () => minutes * 60 - process.uptime(), run);
  for (const { name } of unreached) say(`NOT REACHED: ${name}`);
  for (const { name } of failed) say(`FAILED: ${name}`);
  say(`proofs: ${passed.length} passed, ${failed.length} failed, ${unreached.length} skipped`);
  process.exitCode = failed.length === 0 ? 0 : 1;
}

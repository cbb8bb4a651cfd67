/**
 * `npm run mutants`: plants one bug at a time in a copy of the packages, and runs the test that must catch it. Fails if a bug
 * survives. `npm run mutants -- tombstone` selects the bugs with that word in their name or test, and `"a|b"` those with either.
 */
import { execFileSync, spawn } from "node:child_process";
import { mkdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import ts from "typescript";
import { copyCheckout } from "../build/copy.mjs";
import { root } from "../build/step.mjs";
import { patch } from "./patch.mjs";
import { PLANTED } from "./planted.mjs";

const DEADLINE_MS = 600_000;
/** These tests start agents, which run the bundled programs. */
const WITH_AGENTS = /^ops\/(e2e|scenarios\/src\/year)\//;

/** Writes a source file and its compiled file, because child processes and other packages run the compiled one. */
function write(home, file, source) {
  writeFileSync(join(home, file), source);
  const { options } = ts.convertCompilerOptionsFromJson(
    { ...readCompilerOptions(), module: "esnext", moduleResolution: "bundler", sourceMap: false },
    root,
  );
  const { outputText } = ts.transpileModule(source, { compilerOptions: options, fileName: file });
  writeFileSync(join(home, file.replace("/src/", "/dist/").replace(/\.ts$/, ".js")), outputText);
}

function readCompilerOptions() {
  return ts.readConfigFile(join(root, "tsconfig.json"), (path) => readFileSync(path, "utf8")).config.compilerOptions;
}

/** Runs tests and returns the first error; undefined if they pass. A test that hangs has caught the bug as well. */
async function complaintOf(home, tests, env = {}) {
  const config = ["--config", "ops/dev/vitest.config.ts", "--reporter", "default", "--bail", "1"];
  const args = ["node_modules/vitest/vitest.mjs", "run", ...config, ...tests];
  const child = spawn(process.execPath, args, {
    cwd: home,
    env: { ...process.env, NO_COLOR: "1", PATINA_SHRINK: "0", ...env },
    stdio: "pipe",
  });
  let output = "";
  for (const stream of [child.stdout, child.stderr]) stream.on("data", (text) => (output += text));
  let isLate = false;
  const deadline = setTimeout(() => (isLate = child.kill("SIGKILL")), DEADLINE_MS * tests.length);
  const code = await new Promise((done) => child.once("close", done));
  clearTimeout(deadline);
  if (isLate) return `it was not done after ${DEADLINE_MS} ms`;
  if (code !== 0 && !/\b[1-9]\d* failed/.test(output)) throw new Error(`the test did not run:\n${output.slice(-3000)}`);
  if (code === 0) return undefined;
  const lines = output.split("\n").filter((line) => /^(Caused by: )?\w*Error: /.test(line.trim()));
  return (lines.at(-1) ?? "it failed").trim();
}

/** Tests of upgrades build the last release from git, and would be skipped without it. */
function linkReleases(home) {
  mkdirSync(join(root, "release"), { recursive: true });
  for (const name of [".git", "release"]) symlinkSync(join(root, name), join(home, name));
}

function say(verdict, startedAt, what) {
  const seconds = ((performance.now() - startedAt) / 1000).toFixed(1);
  process.stdout.write(`${verdict.padEnd(8)} ${seconds.padStart(6)} s  ${what}\n`);
}

async function run(mutants) {
  const home = copyCheckout();
  let survived = 0;
  try {
    linkReleases(home);
    // In a broken copy every test would fail, so all of them must pass first.
    for (const { file } of mutants) write(home, file, readFileSync(join(root, file), "utf8"));
    const [tests, beganAt] = [[...new Set(mutants.map(({ test }) => test))], performance.now()];
    const broken = await complaintOf(home, tests);
    if (broken !== undefined) throw new Error(`a test fails without any bug planted; \`npm test\` shows it: ${broken}`);
    say("passed", beganAt, `${tests.length === 1 ? tests[0] : `${tests.length} test files`}, without a bug`);
    for (const mutant of mutants) {
      const original = readFileSync(join(root, mutant.file), "utf8");
      const startedAt = performance.now();
      write(home, mutant.file, patch(original, mutant));
      if (WITH_AGENTS.test(mutant.test)) execFileSync(process.execPath, ["ops/dev/build/bundle.mjs"], { cwd: home });
      const complaint = await complaintOf(home, [mutant.test], mutant.env);
      write(home, mutant.file, original);
      const isCaught = complaint !== undefined && (mutant.complaint?.test(complaint) ?? true);
      if (!isCaught) survived++;
      say(isCaught ? "caught" : "SURVIVED", startedAt, mutant.name);
      if (complaint !== undefined) process.stdout.write(`                   ${complaint.slice(0, 200)}\n`);
    }
  } finally {
    rmSync(home, { recursive: true, force: true });
  }
  process.stdout.write(`${mutants.length - survived} caught, ${survived} survived\n`);
  return survived;
}

const words = process.argv.slice(2);
const has = (text, word) => word.split("|").some((it) => text.includes(it));
const chosen = PLANTED.filter(({ name, test }) => words.every((word) => has(`${name} ${test}`, word)));
if (chosen.length === 0) process.stderr.write(`no planted bug has ${words.join(" and ")} in its name or test\n`);
process.exitCode = chosen.length === 0 ? 2 : (await run(chosen)) === 0 ? 0 : 1;

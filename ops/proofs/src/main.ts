/** `npm run proof`, for the checkout in the current directory. */
import { parseArgs } from "node:util";
import { messageOf } from "@patina/base";
import { monotonicMs } from "@patina/system";
import { commitsSince, currentCommit, isDirty } from "./commits.ts";
import { entriesOf, type Entry, hasPassed, oldestFirst, select } from "./entries.ts";
import { librariesHash } from "./libraries.ts";
import { lockCheckout } from "./lock.ts";
import { loadPlantedBugs } from "./planted-bug.ts";
import { readResults, type Results, RESULTS_FILE } from "./results.ts";
import { Runner } from "./runner.ts";
import { withheldVariables } from "./test-run.ts";
import { testFilesIn } from "./tiers.ts";
import { OUTCOMES, type Verdict } from "./verdicts.ts";

const USAGE = `usage: npm run proof -- [WORD…] [--bugs] [--since COMMIT | --again] [--minutes N] [--seed N] [--list]

Runs the proofs and planted bugs that have not passed on this commit, beginning with the oldest result.
The results go to ${RESULTS_FILE}.

  WORD        selects the proofs with this text in their name
  --bugs      selects planted bugs instead, by their name or test
  --since     also leaves out what has passed on COMMIT or a later commit, with the same libraries
  --again     leaves out nothing
  --minutes   stops after so many minutes, and starts no entry that is known to need longer
  --seed      uses the seed that an earlier run has printed, instead of a new one
  --list      lists the entries instead of running them, and exits with 1 if there are any

A run exits with 1 if an entry has failed, and otherwise with 3 if any has not run to its end.`;
const OPTIONS = {
  bugs: { type: "boolean", default: false },
  since: { type: "string" },
  again: { type: "boolean", default: false },
  minutes: { type: "string" },
  seed: { type: "string" },
  list: { type: "boolean", default: false },
  help: { type: "boolean", short: "h", default: false },
} as const;
const EXIT = { passed: 0, failed: 1, usage: 2, incomplete: 3 } as const;
/** A week. */
const MINUTES_MAX = 10_080;
const SEED_MAX = 2 ** 31 - 1;

type Order = ReturnType<typeof parseOrder>;

const root = process.cwd();
const stop = new AbortController();
const say = (line: string): void => void process.stdout.write(`${line}\n`);

function parseOrder() {
  const { values, positionals: words } = parseArgs({ options: OPTIONS, allowPositionals: true });
  const minutes = Number(values.minutes ?? MINUTES_MAX);
  if (!(minutes > 0 && minutes <= MINUTES_MAX))
    throw new Error(`--minutes takes a number above 0 and up to ${MINUTES_MAX}, not "${values.minutes}"`);
  if (values.seed !== undefined && !(/^\d+$/.test(values.seed) && Number(values.seed) <= SEED_MAX))
    throw new Error(`--seed takes a whole number up to ${SEED_MAX}, not "${values.seed}"`);
  if (values.again && values.since !== undefined) throw new Error("use either --since or --again");
  return { ...values, words, minutes, seed: values.seed === undefined ? undefined : Number(values.seed) };
}

/** The commits whose results still count. */
function acceptedCommits({ since, again, seed }: Order): Set<string> {
  if (since !== undefined) return commitsSince(root, since);
  const commit = currentCommit(root);
  return new Set(again || seed !== undefined || isDirty(commit) ? [] : [commit]);
}

function list(due: readonly Entry[], results: Results, libraries: string): void {
  for (const { name } of due) {
    const result = results.get(name);
    const others = result?.libraries === libraries ? "" : ", without today's libraries";
    const latest = result === undefined ? "never run" : `${result.outcome} on ${result.commit}${others}`;
    say(`${name}: ${latest}${result?.detail === undefined ? "" : `: ${result.detail}`}`);
  }
}

async function run(due: readonly Entry[], entries: readonly Entry[], order: Order): Promise<number> {
  await lockCheckout(root);
  for (const name of withheldVariables())
    say(`The proofs do not get ${name}. To vary a test, use \`npm test -- PATH\`.`);
  const endMs = monotonicMs() + order.minutes * 60_000;
  setTimeout(() => stop.abort(), order.minutes * 60_000).unref();
  for (const signal of ["SIGINT", "SIGTERM", "SIGHUP"]) process.on(signal, () => stop.abort());
  const { signal } = stop;
  const runner = new Runner({ root, entries, repeatsBaselines: order.again, seed: order.seed, signal, say });
  const verdicts = new Map<string, Verdict>();
  try {
    for (const entry of due) {
      if (signal.aborted) break;
      if (runner.fits(entry, (endMs - monotonicMs()) / 1000)) verdicts.set(entry.name, await runner.run(entry));
      else say(`${entry.name}\n  not started: it needs more time than is left`);
    }
  } finally {
    runner.close();
  }
  return summarize(verdicts, due.length);
}

function summarize(verdicts: ReadonlyMap<string, Verdict>, due: number): number {
  const count = (outcome: Verdict["outcome"]): number =>
    [...verdicts.values()].filter((it) => it.outcome === outcome).length;
  say("");
  for (const [name, { outcome, detail }] of verdicts)
    if (outcome !== "passed") say(`${outcome.toUpperCase()}: ${name}${detail === undefined ? "" : `: ${detail}`}`);
  say([...OUTCOMES.map((outcome) => `${count(outcome)} ${outcome}`), `${due - verdicts.size} not started`].join(", "));
  say(
    verdicts.size < due || count("interrupted") > 0
      ? `The next run continues from ${RESULTS_FILE}. Commit that file now only if the work has to pause.`
      : `Commit ${RESULTS_FILE} once, after your last run.`,
  );
  if (count("failed") > 0) return EXIT.failed;
  return count("passed") === due ? EXIT.passed : EXIT.incomplete;
}

async function main(order: Order): Promise<number> {
  const entries = entriesOf(testFilesIn(root), await loadPlantedBugs(root));
  const [results, commits, libraries] = [readResults(root), acceptedCommits(order), librariesHash(root)];
  const selected = oldestFirst(select(entries, order.words, order.bugs), results);
  const due = selected.filter(({ name }) => !hasPassed(results.get(name), commits, libraries));
  const when = order.since === undefined ? "on this commit" : `since ${order.since}`;
  const passed = `${selected.length - due.length} of ${selected.length} entries have passed ${when}.`;
  if (isDirty(currentCommit(root)))
    say("The checkout has uncommitted changes. No recorded result covers them, and new results count for no commit.");
  if (order.list) {
    list(due, results, libraries);
    if (!order.again) say(passed);
    return due.length === 0 ? EXIT.passed : EXIT.failed;
  }
  if (due.length < selected.length) say(`${passed} To repeat them, use --again.`);
  return due.length === 0 ? EXIT.passed : run(due, entries, order);
}

// A reader such as `head` or an interrupted `tee` may close the pipe.
process.stdout.on("error", () => stop.abort());
try {
  const order = parseOrder();
  if (order.help) say(USAGE);
  else process.exitCode = await main(order);
} catch (thrown) {
  process.stderr.write(`${messageOf(thrown)}\nFor the options, run \`npm run proof -- --help\`.\n`);
  process.exitCode = EXIT.usage;
}

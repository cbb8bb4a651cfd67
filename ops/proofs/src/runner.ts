/** Runs entries one at a time, and records each result at once, so that the next run continues where this one stops. */
import { join } from "node:path";
import { messageOf } from "@patina/base";
import { monotonicMs, newSeed, systemNow } from "@patina/system";
import { BugCopy } from "./bug-copy.ts";
import { asDirty, currentCommit, isDirty, lastEditMs } from "./commits.ts";
import { baselineOf, type Entry, fitsInto, hasPassed } from "./entries.ts";
import { librariesHash } from "./libraries.ts";
import type { PlantedBug } from "./planted-bug.ts";
import { readResults, saveResult } from "./results.ts";
import { runTestFile } from "./test-run.ts";
import { judgeBug, judgeProof, type TestReport, type Verdict } from "./verdicts.ts";

const LOGS = "node_modules/.cache/proofs";
/** Above the seeds that tests always use, and with room for a range within 31 bits. */
const NEW_SEEDS = { first: 100_000, count: 2_000_000_000 } as const;
const ERROR_CHARACTERS_MAX = 300;

export interface RunnerOptions {
  readonly root: string;
  /** The whole tier. The record keeps only these entries and their baselines. */
  readonly entries: readonly Entry[];
  /** Whether a baseline runs although it has passed on this commit in an earlier run. */
  readonly repeatsBaselines: boolean;
  /** Replaces the new seed that each proof otherwise gets. */
  readonly seed: number | undefined;
  readonly signal: AbortSignal;
  readonly say: (line: string) => void;
}

export class Runner {
  readonly #options: RunnerOptions;
  readonly #commit: string;
  readonly #libraries: string;
  readonly #lastEditMs: number;
  readonly #names: ReadonlySet<string>;
  /** By the baseline's name. */
  readonly #baselines = new Map<string, Verdict>();
  #copy: BugCopy | undefined;

  constructor(options: RunnerOptions) {
    this.#options = options;
    this.#commit = currentCommit(options.root);
    this.#libraries = librariesHash(options.root);
    this.#lastEditMs = lastEditMs(options.root);
    const baselines = options.entries.flatMap(({ bug }) => (bug === undefined ? [] : baselineOf(bug).name));
    this.#names = new Set([...options.entries.map(({ name }) => name), ...baselines]);
    if (options.repeatsBaselines || isDirty(this.#commit)) return;
    const [results, commits] = [readResults(options.root), new Set([this.#commit])];
    for (const name of baselines)
      if (hasPassed(results.get(name), commits, this.#libraries)) this.#baselines.set(name, { outcome: "passed" });
  }

  fits(entry: Entry, secondsLeft: number): boolean {
    const steps = entry.bug === undefined ? [entry] : [baselineOf(entry.bug), entry];
    const needed = steps.filter(({ name }) => !this.#baselines.has(name));
    return fitsInto(secondsLeft, needed, readResults(this.#options.root));
  }

  async run(entry: Entry): Promise<Verdict> {
    return entry.bug === undefined ? this.#runProof(entry) : this.#runBug(entry, entry.bug);
  }

  close(): void {
    this.#copy?.remove();
  }

  async #runProof(entry: Entry): Promise<Verdict> {
    const { root } = this.#options;
    const seed =
      this.#options.seed ?? readResults(root).get(entry.name)?.seed ?? NEW_SEEDS.first + (newSeed() % NEW_SEEDS.count);
    const seeded = { ...entry, env: { ...entry.env, PATINA_TEST_SEED: String(seed) } };
    return this.#record(entry, async () => judgeProof(await this.#test(seeded, root)), seed);
  }

  /** Bugs get no new seed: a failure that only the seed causes would look like a catch. */
  async #runBug(entry: Entry, bug: PlantedBug): Promise<Verdict> {
    const baseline = baselineOf(bug);
    const before =
      this.#baselines.get(baseline.name) ??
      (await this.#record(baseline, async () => judgeProof(await this.#testInCopy(baseline))));
    if (before.outcome === "interrupted") return before;
    this.#baselines.set(baseline.name, before);
    return this.#record(entry, async () => {
      if (before.outcome === "passed") return judgeBug(await this.#testInCopy(entry), bug);
      return before.outcome === "failed" ? { ...before, detail: `${bug.test} fails without the bug` } : before;
    });
  }

  async #testInCopy(entry: Entry): Promise<TestReport> {
    this.#copy ??= new BugCopy(this.#options.root);
    await this.#copy.plant(entry.bug);
    return this.#test(entry, this.#copy.dir);
  }

  async #test(entry: Entry, dir: string): Promise<TestReport> {
    const { root, signal, say } = this.#options;
    const log = join(LOGS, `${entry.name.replaceAll(/[^\w.]+/g, "-")}.log`);
    const report = await runTestFile(entry, { dir, log: join(root, log), signal });
    for (const error of report.failures[0]?.errors ?? []) say(`  ${error.slice(0, ERROR_CHARACTERS_MAX)}`);
    if (report.failures.length > 0) say(`  output: ${log}`);
    return report;
  }

  async #record({ name }: Entry, work: () => Promise<Verdict>, seed?: number): Promise<Verdict> {
    const { root, signal, say } = this.#options;
    const [startedMs, knownSeconds] = [monotonicMs(), readResults(root).get(name)?.seconds ?? 0];
    const save = (verdict: Verdict, seconds: number): void => {
      // If the checkout has changed meanwhile, the run has tested a mixture of both states.
      const isUnchanged = currentCommit(root) === this.#commit && lastEditMs(root) === this.#lastEditMs;
      const commit = isUnchanged ? this.#commit : asDirty(this.#commit);
      const at = new Date(systemNow().wallMs).toISOString();
      const result = { name, ...verdict, commit, at, node: process.versions.node, libraries: this.#libraries, seconds };
      saveResult(root, verdict.outcome === "passed" ? result : { ...result, seed }, this.#names);
    };
    say(seed === undefined ? name : `${name} (--seed ${seed})`);
    save({ outcome: "interrupted" }, knownSeconds); // This stays if the runner is killed.
    const verdict = await work().catch((thrown: unknown): Verdict => {
      return signal.aborted ? { outcome: "interrupted" } : { outcome: "failed", detail: messageOf(thrown) };
    });
    const seconds = Math.ceil((monotonicMs() - startedMs) / 1000);
    const { outcome, detail } = verdict;
    save(verdict, outcome === "interrupted" ? Math.max(seconds, knownSeconds) : seconds);
    say(`  ${outcome} (${seconds} s)${detail === undefined ? "" : `: ${detail}`}`);
    return verdict;
  }
}

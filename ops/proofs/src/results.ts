/** The committed record of the proof tier. It has one line for each entry, so that git can merge two runs. */
import { existsSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { z } from "zod";
import { OUTCOMES } from "./verdicts.ts";

export const RESULTS_FILE = "ops/proofs/results.jsonl";

const RESULT = z.strictObject({
  name: z.string(),
  outcome: z.enum(OUTCOMES),
  commit: z.string(),
  at: z.iso.datetime(),
  /** The version of Node.js. Older results lack it. */
  node: z.string().optional(),
  /** The hash of the lock file, from `librariesHash`. Older results lack it, and so match no checkout. */
  libraries: z.string().optional(),
  seconds: z.number().nonnegative(),
  detail: z.string().optional(),
  /** Kept until the proof passes with it, so that a luckier seed cannot hide a failure. */
  seed: z.int().nonnegative().optional(),
});

export type Result = z.infer<typeof RESULT>;
/** The latest result by its name. */
export type Results = ReadonlyMap<string, Result>;

/** If a merge has left two lines for one name, the newer result counts. */
export function readResults(root: string): Map<string, Result> {
  const path = join(root, RESULTS_FILE);
  const lines = existsSync(path) ? readFileSync(path, "utf8").split("\n") : [];
  const results = lines.flatMap((line, index) => {
    try {
      return line.trim() === "" ? [] : RESULT.parse(JSON.parse(line.trim()));
    } catch (cause) {
      const remedy = "Delete the line; its entry then counts as never run";
      throw new Error(`line ${index + 1} of ${RESULTS_FILE} is not a result. ${remedy}.`, { cause });
    }
  });
  return new Map(results.sort((a, b) => Date.parse(a.at) - Date.parse(b.at)).map((result) => [result.name, result]));
}

/** Also drops the results of entries that no longer exist. The file is read again, since a pull may have changed it. */
export function saveResult(root: string, result: Result, names: ReadonlySet<string>): void {
  const results = [...readResults(root).set(result.name, RESULT.parse(result)).values()];
  const lines = results.filter(({ name }) => names.has(name)).map((it) => `${JSON.stringify(it)}\n`);
  const draft = join(root, `${RESULTS_FILE}.${process.pid}`);
  writeFileSync(draft, lines.sort().join(""), { flush: true });
  renameSync(draft, join(root, RESULTS_FILE));
}

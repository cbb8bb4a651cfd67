/** All measurements of the store, with one file for each subject. */
import { mkdir, rm } from "node:fs/promises";
import { join } from "node:path";
import type { Figure } from "../../report.ts";
import type { Suite, SuiteOptions } from "../suite.ts";
import { churnFigures } from "./churn.ts";
import { groupCommitFigures } from "./group-commit.ts";
import { loopDelayFigures } from "./loop-delay.ts";
import { schemaChangeFigures } from "./schema-change.ts";
import { measureThroughput, throughputFigures, type ThroughputSizes } from "./throughput.ts";

const FULL: ThroughputSizes = { rows: 100_000, transactions: 400, singles: 1000, rounds: 4 };
const QUICK: ThroughputSizes = { rows: 10_000, transactions: 15, singles: 100, rounds: 2 };

const SUBJECTS: Readonly<Record<string, Suite>> = {
  throughput: async ({ isQuick, dir, rng }) =>
    throughputFigures(await measureThroughput(dir, isQuick ? QUICK : FULL, rng)),
  groups: groupCommitFigures,
  delay: loopDelayFigures,
  schema: schemaChangeFigures,
  churn: churnFigures,
};

export async function storeSuite(options: SuiteOptions): Promise<Figure[]> {
  const figures: Figure[] = [];
  for (const [name, measure] of Object.entries(SUBJECTS)) {
    const dir = join(options.dir, name);
    await mkdir(dir);
    figures.push(...(await measure({ ...options, dir })));
    await rm(dir, { recursive: true });
  }
  return figures;
}

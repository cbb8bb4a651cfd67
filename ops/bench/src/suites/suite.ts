/** The input and output of a suite. */
import type { Rng } from "@patina/base";
import type { Figure } from "../report.js";

export interface SuiteOptions {
  /** Fewer and smaller measurements, to see that the suite runs. The results are rough. */
  readonly isQuick: boolean;
  /** An empty directory on the disk to be measured. The caller removes it. */
  readonly dir: string;
  readonly rng: Rng;
  /** The commit whose programs `beside-release` and `busy` run beside today's. */
  readonly beside: string;
}

export type Suite = (options: SuiteOptions) => Promise<Figure[]>;

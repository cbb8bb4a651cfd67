/** The input and output of a suite. */
import type { Rng } from "@patina/base";
import type { Figure } from "../report.ts";

export interface SuiteOptions {
  /** Fewer and smaller measurements, to see that the suite runs. The results are rough. */
  readonly isQuick: boolean;
  /** An empty directory on the disk to be measured. The caller removes it. */
  readonly dir: string;
  readonly rng: Rng;
  /** The commit whose programs `beside-release`, `busy`, `dns` and `rollback` run beside today's. */
  readonly beside: string;
  /** The cases of `dns` or `rollback` to run. Undefined for all of them. */
  readonly only?: readonly string[] | undefined;
}

export type Suite = (options: SuiteOptions) => Promise<Figure[]>;

/** A fault of real machines, played on real agents in a sandbox. */
import type { Fleet, Host } from "@patina/testkit";
import type { Writer } from "./writer.ts";

export interface Scenario {
  readonly name: string;
  readonly title: string;
  readonly members: Sizes;
  /** True if the members take checkpoints. */
  readonly takesCheckpoints?: boolean;
  /** Throws `ExpectationFailed`. The conditions that every cluster must meet at the end are checked afterwards. */
  readonly play: (stage: Stage) => Promise<void>;
}

/** A size or duration, with a smaller value for short runs. */
export interface Sizes {
  readonly full: number;
  readonly short: number;
}

export interface Stage {
  readonly fleet: Fleet;
  readonly members: readonly Host[];
  readonly writer: Writer;
  /** Returns the value for this run. */
  readonly size: (sizes: Sizes) => number;
  /** Prints a step. */
  readonly say: (step: string) => void;
}

/** A fault of real machines, played on real agents in a sandbox. */
import type { Cluster, Network } from "@patina/testkit";
import type { Writer } from "./cluster/writer.js";

export interface Scenario {
  readonly name: string;
  readonly title: string;
  readonly members: Sizes;
  /** True if the members take checkpoints, to a directory beside their own. */
  readonly takesCheckpoints?: boolean;
  /** Why the scenario cannot be played here. */
  readonly whyNot?: () => string | undefined;
  /** Throws `ExpectationFailed`. The conditions that every cluster must meet at the end are checked afterwards. */
  readonly play: (stage: Stage) => Promise<void>;
}

/** A size or duration, with a smaller value for short runs. */
export interface Sizes {
  readonly full: number;
  readonly short: number;
}

export interface Stage {
  readonly cluster: Cluster;
  readonly network: Network;
  readonly writer: Writer;
  /** Starts the members, and waits until all see each other. A scenario can prepare disks and clocks before. */
  readonly start: () => Promise<void>;
  /** Returns the value for this run. */
  readonly size: (sizes: Sizes) => number;
  /** Prints a step. */
  readonly say: (step: string) => void;
}

/** Prints how changes spread in clusters of 100 to 1,000 agents, each line when it is ready. */
import { LargeCluster, type LargeClusterOptions } from "./large-cluster.ts";

/** One member in ten is dead but not detected, and one frame in a hundred is held up with all frames behind it. */
export const ROUGH_SPREAD: Omit<LargeClusterOptions, "nodes"> = { deadShare: 0.1, stallProbability: 0.01, seed: 7 };

const SIZES = [100, 300, 1000] as const;
const CHANGES = 12;

export function printSpread(say: (line: string) => void): void {
  say("one member in ten dead unnoticed, one frame in a hundred held up:");
  for (const nodes of SIZES) {
    const { copies, p50Ms, p99Ms, missing } = new LargeCluster({ ...ROUGH_SPREAD, nodes }).run(CHANGES);
    const times = `median ${p50Ms.toFixed(1)} ms, p99 ${p99Ms.toFixed(1)} ms`;
    say(
      `  ${String(nodes).padStart(5)} nodes: ${copies.toFixed(2)} copies of a change each, ${times}, ${missing} missing`,
    );
  }
}

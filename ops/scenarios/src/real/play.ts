/** Plays one scenario in a sandbox: starts its members, causes its faults, and checks the cluster at the end. */
import { messageOf } from "@patina/base";
import { systemNow } from "@patina/system";
import { Cluster, ExpectationFailed, Network, seconds } from "@patina/testkit";
import { expectHealthy } from "./cluster/final-checks.js";
import { Writer } from "./cluster/writer.js";
import type { Scenario, Stage } from "./scenario.js";

const WHOLE_WITHIN_MS = 60_000;

export interface PlayOptions {
  readonly dir: string;
  readonly isShort: boolean;
  /** Replaces the scenario's own number of members. */
  readonly members: number | undefined;
}

/** Returns true if every expectation was met. Prints a line per step, and the result. */
export async function playScenario(scenario: Scenario, { dir, isShort, members }: PlayOptions): Promise<boolean> {
  const { name, title, play } = scenario;
  const startMs = systemNow().monotonicMs;
  const size: Stage["size"] = ({ full, short }) => (isShort ? short : full);
  const say = (step: string): void => {
    process.stdout.write(`  ${seconds(systemNow().monotonicMs - startMs).padStart(7)}  ${step}\n`);
  };
  process.stdout.write(`${name}: ${title}\n`);
  const writer = new Writer();
  try {
    const count = members ?? size(scenario.members);
    const network = new Network(count);
    const cluster = await Cluster.create(network, count, dir, {
      takesCheckpoints: scenario.takesCheckpoints === true,
    });
    const start = async (): Promise<void> => {
      await cluster.start();
      say(`${count} members know each other`);
    };
    await play({ cluster, network, writer, start, size, say });
    await expectHealthy(cluster, writer, WHOLE_WITHIN_MS);
  } catch (thrown) {
    const why =
      thrown instanceof ExpectationFailed
        ? thrown.message
        : thrown instanceof Error
          ? (thrown.stack ?? "")
          : messageOf(thrown);
    process.stdout.write(`  FAILED  ${why}\n`);
    return false;
  }
  say(
    `ok: members alive, digests and holdings equal, ${writer.acknowledged.size} acknowledged rows there, no divergence`,
  );
  return true;
}

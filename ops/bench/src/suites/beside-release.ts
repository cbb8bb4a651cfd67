/** Processor time of a restore, an export and an undo: today's programs beside those of the last release, each on its own checkpoint. */
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { buildRelease, CHECKOUT, expectThat, Fleet, outputOf, runPatina } from "@patina/testkit";
import { writeOwned } from "../load/owned-rows.js";
import { cpuMsOf } from "../meters/process-tree.js";
import { type Figure, figure } from "../report.js";
import type { Suite } from "./suite.js";

const LAST_RELEASE = "84c443d";
const WITHIN_MS = 600_000;
const DELETED = 1000;
const QUIET_MS_A_SECOND = 150;

export const besideReleaseSuite: Suite = async ({ isQuick, dir }) => {
  const rows = isQuick ? 20_000 : 200_000;
  const before = await measure(buildRelease(LAST_RELEASE), rows, join(dir, "before.db"));
  const today = await measure(undefined, rows, join(dir, "today.db"));
  return [...today].flatMap(([work, ms]): Figure[] => {
    const name = `${work}, ${rows} rows`;
    return [
      figure({ name: `${name}: processor time`, unit: "s", values: [ms / 1000] }),
      figure({ name: `${name}: times that of ${LAST_RELEASE}`, unit: "×", values: [ms / (before.get(work) ?? NaN)] }),
    ];
  });
};

/** Agents go on working after a write, for example to record history. */
async function untilQuiet(): Promise<void> {
  for (let before = -Infinity; cpuMsOf(process.pid) - before > QUIET_MS_A_SECOND; await delay(1000))
    before = cpuMsOf(process.pid);
}

/** Counts the command and the agents, until the command ends or the agent is ready. */
async function measure(release: string | undefined, rows: number, file: string): Promise<Map<string, number>> {
  const settings = () => ({ "checkpoint.schedule": "off" });
  const of = release === undefined ? {} : { release, madeBy: release };
  const fleet = await Fleet.start({ hosts: { global: 1, iad: 1 }, machines: 0, settings, ...of });
  const patina = async (...args: string[]): Promise<string> =>
    outputOf(runPatina(args, fleet.env, release ?? CHECKOUT));
  const took = new Map<string, number>();
  const counting = async (work: string, run: () => Promise<unknown>): Promise<void> => {
    await untilQuiet();
    // The bench's own children include the agents, and the commands that have ended.
    const began = cpuMsOf(process.pid);
    await run();
    took.set(work, cpuMsOf(process.pid) - began);
  };
  try {
    const host = fleet.host("iad-1");
    await writeOwned([host], "PUT", rows);
    await counting("a base", async () => patina("checkpoint", "create", "--region", "iad"));
    await counting("an export", async () => patina("checkpoint", "export", fleet.checkpoints, "--region", "iad", file));
    await writeOwned([host], "DELETE", DELETED);
    await counting(`an undo of ${DELETED} deletions`, async () => {
      const said = await patina("region", "undo", "iad", "--to", "latest", "--yes");
      expectThat(said.includes(`\n${DELETED} rows written`), said);
    });
    await host.loseDisk();
    await counting("a restore on an empty disk", async () => host.start());
    await fleet.untilEqual("iad", WITHIN_MS);
    return took;
  } finally {
    await fleet.stop();
  }
}

/**
 * Measures how long it takes until all others notice that one of ten agents was killed with SIGKILL, and the same with serf.
 */
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { must } from "@patina/base";
import { isInstalled } from "@patina/base/testing";
import { Fleet, NO_CHECKPOINTS, until } from "@patina/testkit";
import { SERF, SerfCluster } from "../../peers/serf.ts";
import { type Figure, figure, unmeasured } from "../../report.ts";
import type { SuiteOptions } from "../suite.ts";
import { usersRegion } from "../../subjects/users-region.ts";

const DIES_WITHIN_MS = 60_000;
const FULL = { size: 10, rounds: 3 };
const QUICK = { size: 3, rounds: 1 };

export async function detectionFigures({ isQuick, dir }: SuiteOptions): Promise<Figure[]> {
  const { size, rounds } = isQuick ? QUICK : FULL;
  const [ours, theirs]: [number[], number[]] = [[], []];
  for (let round = 0; round < rounds; round++) {
    const home = join(dir, `detection-${round}`);
    mkdirSync(home);
    ours.push(await Fleet.with(usersRegion(size, NO_CHECKPOINTS), detectionMs));
    if (isInstalled(SERF)) theirs.push(await serfDetectionMs(home, size));
  }
  const measured = { name: `one of ${size} agents killed → all others know`, unit: "ms", values: ours };
  if (theirs.length === 0) return [figure(measured), unmeasured(`${SERF}: absent`)];
  const serf = { name: `one of ${size} of serf killed → all others know`, unit: "ms", values: theirs };
  return [figure(serf), figure(measured, { versus: serf, better: "less", goal: { of: "ratio", atLeast: 1 } })];
}

async function detectionMs(fleet: Fleet): Promise<number> {
  const victim = must(fleet.workers.at(-1), "an agent");
  const { node } = await victim.digest();
  const killedMs = Date.now();
  const deaths = (): (number | undefined)[] => {
    return fleet.peersOf(victim).map((member) => {
      const lines = member.logged(killedMs);
      return lines.find(({ msg, nodeId }) => msg === "member is dead" && nodeId === node)?.time;
    });
  };
  await victim.kill();
  await until("a death is known", () => deaths().every((time) => time !== undefined), DIES_WITHIN_MS);
  return Math.max(...deaths().map((time) => must(time, "a death"))) - killedMs;
}

async function serfDetectionMs(dir: string, size: number): Promise<number> {
  const serf = await SerfCluster.start(dir, size);
  try {
    return await serf.msToDetect();
  } finally {
    await serf.stop();
  }
}

/** What one real agent costs in regions of many sizes, whose other members are imitated. */
import { setTimeout as delay } from "node:timers/promises";
import { openAuthorityDir } from "@patina/provisioning";
import { ExpectationFailed, Fleet } from "@patina/testkit";
import { type Cost, costOf } from "../../meters/cost.ts";
import { type Figure, figure, unmeasured } from "../../report.ts";
import { Crowd } from "../../subjects/crowd/crowd.ts";
import type { SuiteOptions } from "../suite.ts";
import { shareOf } from "./real-region.ts";
import { regionOf, type Release, releases, TODAY } from "./releases.ts";

interface Size {
  readonly members: number;
  readonly formerHosts: number;
  readonly machines: number;
  readonly perSecond: number;
}

interface Measures {
  readonly idle: Cost;
  readonly busy: Cost;
  readonly streamBytes: number;
}

/** The regions of the guide, with 50 machines on each worker, and one change of a worker every four seconds. */
const SIZING: readonly Size[] = [10, 200, 2000].map((members) => {
  return { members, formerHosts: 0, machines: members * 50, perSecond: members / 4 };
});
/** The same rows and changes as in the largest of them. */
const FEW: Size = { members: 20, formerHosts: 0, machines: 100_000, perSecond: 500 };
const OLD: Size = { ...FEW, members: 2000, formerHosts: 20_000 };
const QUICK: Size = { members: 80, formerHosts: 100, machines: 400, perSecond: 300 };

export async function crowdFigures(options: SuiteOptions): Promise<Figure[]> {
  const figures: Figure[] = [];
  const runs = options.isQuick
    ? [[TODAY, QUICK] as const]
    : [
        ...SIZING.map((size) => [TODAY, size] as const),
        ...[FEW, OLD].flatMap((size) => releases().map((it) => [it, size] as const)),
      ];
  for (const [release, size] of runs) {
    const name = `${release.name}, ${size.members} members, ${size.formerHosts} former, ${size.perSecond} changes/s`;
    try {
      figures.push(...figuresOf(name, size, await measure(release, size, options)));
    } catch (thrown) {
      if (release === TODAY || !(thrown instanceof ExpectationFailed)) throw thrown;
      figures.push(unmeasured(`${name}: ${thrown.message}`));
    }
  }
  return figures;
}

function figuresOf(name: string, { perSecond }: Size, { idle, busy, streamBytes }: Measures): Figure[] {
  const changes = perSecond * busy.seconds;
  const values: (readonly [string, string, number])[] = [
    ["processor without changes", "% of a core", shareOf(idle)],
    ["processor", "% of a core", shareOf(busy)],
    ["memory (RSS)", "MiB", busy.rssMib],
    ["disk for a change", "kB", busy.diskBytes / changes / 1000],
    ["frames in and out", "kB/s", streamBytes / busy.seconds / 1000],
  ];
  return values.map(([what, unit, value]) => figure({ name: `${name}: ${what}`, unit, values: [value] }));
}

async function measure(release: Release, size: Size, { isQuick, rng }: SuiteOptions): Promise<Measures> {
  const seconds = isQuick ? 1 : 15;
  return Fleet.with(regionOf(release, 1), async (fleet) => {
    const agent = fleet.host("iad-1");
    const [{ node }, authority] = await Promise.all([agent.digest(), openAuthorityDir(fleet.authority("iad"))]);
    const crowd = new Crowd({ ...size, agent, node, authority, dir: fleet.dir, rng });
    const pids = [agent.pid];
    try {
      await crowd.start();
      await crowd.write(size.perSecond, seconds); // Until the code is compiled, and the start's work is done.
      const before = crowd.bytes;
      const busy = await costOf(pids, async () => crowd.write(size.perSecond, seconds));
      const streamBytes = crowd.bytes - before;
      await crowd.untilHeld();
      await delay(seconds * 500);
      return { busy, streamBytes, idle: await costOf(pids, async () => delay(seconds * 1000)) };
    } finally {
      await crowd.stop();
    }
  });
}

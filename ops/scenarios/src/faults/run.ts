/** Plays one fault test: starts a region, lets clients write while faults happen, checks their histories, and loses the region. */
import { setTimeout as delay } from "node:timers/promises";
import { messageOf, Rng } from "@patina/base";
import { systemNow } from "@patina/system";
import { ExpectationFailed, seconds } from "@patina/testkit";
import { checkAfterFaults, checkHistories } from "./checks.js";
import { Clients } from "./clients/clients.js";
import { History } from "./history.js";
import { chosenFaults, planFaults, type PlannedFault } from "./plan.js";
import { playFault } from "./play-fault.js";
import { CHECKPOINT_WINDOW_MS } from "./region/checkpoints.js";
import { Losses } from "./region/losses.js";
import { restoreRegion, verifyFleet } from "./region/patina.js";
import { Region } from "./region/region.js";
import { Report } from "./report.js";

const START_WITHIN_MS = 60_000;
const RESTORED_WITHIN_MS = 60_000;
/** Clients write for this long before the region is lost, so that some writes are newer than every checkpoint. */
const LIVES_MS = { from: 5000, to: 15_000 };

export interface RunOptions {
  readonly seed: number;
  readonly durationMs: number;
  readonly only: readonly string[];
  readonly without: readonly string[];
  /** An empty directory. */
  readonly dir: string;
}

interface Stage {
  readonly region: Region;
  readonly history: History;
  readonly clients: Clients;
  readonly report: Report;
  readonly losses: Losses;
}

/** Returns true if every check has passed. */
export async function runFaultTest({ seed, durationMs, only, without, dir }: RunOptions): Promise<boolean> {
  const report = new Report();
  const region = await Region.create(dir);
  const history = new History();
  const rng = new Rng(seed).fork();
  const clients = new Clients(region, history, rng.fork());
  const stage: Stage = { region, history, clients, report, losses: new Losses(region, history) };
  const faults = chosenFaults(planFaults(seed, region.agents.length, durationMs), only, without);
  process.stdout.write(`seed ${seed}: ${faults.length} faults in ${seconds(durationMs)}\n`);
  try {
    for (const agent of region.all) agent.supervise();
    report.say(`${region.all.length} agents are ready after ${seconds(await region.settle(START_WITHIN_MS))}`);
    clients.startReading();
    await clients.writeDuring(async () => playFaults(stage, faults, durationMs));
    await checkAfterFaults(stage);
    await loseAndRestore(stage, rng);
  } catch (thrown) {
    const isExpected = thrown instanceof ExpectationFailed;
    report.check("the run", [isExpected || !(thrown instanceof Error) ? messageOf(thrown) : (thrown.stack ?? "")]);
  }
  const failures = region.all.flatMap(({ name, failures: lines }) => lines.map((line) => `${name}: ${line}`));
  for (const line of failures) report.say(`ended by itself: ${line}`);
  process.stdout.write(`seed ${seed}: ${report.failed === 0 ? "ok" : `FAILED, ${report.failed} checks`}\n`);
  return report.failed === 0;
}

async function playFaults({ region, losses, report }: Stage, faults: readonly PlannedFault[], durationMs: number) {
  const startMs = systemNow().monotonicMs;
  const say = (line: string): void => report.say(line);
  const playing = faults.map(async (fault) => {
    await delay(fault.atMs);
    await playFault(fault, { region, losses, say });
  });
  await Promise.all([...playing, delay(durationMs - (systemNow().monotonicMs - startMs))]);
  region.heal();
  report.say("all faults are over");
}

/** Kills all agents at once, empties all disks, and restores the region from its newest checkpoint. */
async function loseAndRestore(stage: Stage, rng: Rng): Promise<void> {
  const { region, clients, report } = stage;
  await clients.endReading();
  let lostMs = 0;
  await clients.writeDuring(async () => {
    await delay(rng.between(LIVES_MS.from, LIVES_MS.to));
    lostMs = systemNow().monotonicMs;
    await Promise.all(region.agents.map(async (agent) => agent.end()));
    for (const { disk } of region.agents) await disk.empty();
  });
  report.say("the region is lost: all agents were killed, and all disks are empty");
  report.say(await restoreRegion(region));
  for (const agent of region.agents) agent.supervise();
  report.say(`all agents are ready and equal after ${seconds(await region.settle(RESTORED_WITHIN_MS))}`);
  const agesMs = stage.losses.excuseLostRegion().map(({ acknowledgedMs }) => lostMs - acknowledgedMs);
  const oldestMs = Math.max(0, ...agesMs);
  const tooOld = agesMs.filter((ageMs) => ageMs > CHECKPOINT_WINDOW_MS).length;
  report.check(
    "the newest checkpoint was recent",
    tooOld === 0 ? [] : [`${tooOld} lost writes were older than ${seconds(CHECKPOINT_WINDOW_MS)}`],
    `${agesMs.length} writes are lost, the oldest was ${seconds(oldestMs)} old`,
  );
  await checkHistories(stage);
  report.check("`patina verify` finds equal copies and a correct index", await verifyFleet(region));
}

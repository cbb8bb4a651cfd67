/** Plays one fault test: starts a region, lets clients write while faults happen, checks their histories, and loses the region. */
import { setTimeout as delay } from "node:timers/promises";
import { Rng } from "@patina/base";
import { systemNow } from "@patina/system";
import { expectThat, Fleet, type Host, playInSandbox, seconds, type Settings } from "@patina/testkit";
import { type Choice, chosen, playFault } from "../runner/plan.ts";
import { checkAfterFaults, checkHistories } from "./checks.ts";
import { Clients } from "./clients/clients.ts";
import { History } from "./history.ts";
import { planFaults } from "./plan.ts";
import { faultOf } from "./kinds.ts";
import { CHECKPOINT_WINDOW_MS } from "./checkpoints.ts";
import { Losses } from "./losses.ts";
import { restoreRegion, verifyFleet } from "./patina.ts";
import { REGION, Region } from "./agents.ts";
import { Report } from "../runner/report.ts";

const HOSTS = { global: 3, [REGION]: 5 };
const RESTORED_WITHIN_MS = 60_000;
/** Clients write for this long before the region is lost, so that some writes are newer than every checkpoint. */
const LIVES_MS = { from: 5000, to: 15_000 };

export interface RunOptions extends Choice {
  readonly seed: number;
  readonly durationMs: number;
}

interface Stage {
  readonly region: Region;
  readonly history: History;
  readonly clients: Clients;
  readonly report: Report;
  readonly losses: Losses;
}

const { seed, durationMs, ...choice } = JSON.parse(process.argv[2] ?? "") as RunOptions;
const faults = chosen(planFaults(seed, HOSTS[REGION], durationMs), choice);

await playInSandbox(`seed ${seed}: ${faults.length} faults in ${seconds(durationMs)}`, async (under) => {
  const report = new Report();
  const fleet = await Fleet.start({ network: "real", under, hosts: HOSTS, machines: 0, settings: settingsOf });
  report.say(`${fleet.hosts().length} agents are ready`);
  const [region, history, rng] = [new Region(fleet), new History(), new Rng(seed).fork()];
  const clients = new Clients(region, history, rng.fork());
  const stage: Stage = { region, history, clients, report, losses: new Losses(region, history) };
  try {
    clients.startReading();
    await clients.writeDuring(async () => playFaults(stage));
    await checkAfterFaults(stage);
    await loseAndRestore(stage, rng);
  } finally {
    for (const { name, failures } of fleet.hosts())
      for (const line of failures) report.say(`ended by itself: ${name}: ${line}`);
  }
  expectThat(report.failed === 0, `${report.failed} checks have failed`);
});

/** Clients write any row at any agent. */
function settingsOf({ cluster }: Host): Settings {
  return { "query.readers": 1, ...(cluster === REGION ? { machine_owners: false } : {}) };
}

async function playFaults({ region, losses, report }: Stage): Promise<void> {
  const playing = faults.map(async (planned) => {
    const say = (line: string): void => report.say(`${String(planned.number).padStart(2)} ${line}`);
    await playFault(planned, () => faultOf(planned, { region, losses, say }), say);
  });
  await Promise.all([...playing, delay(durationMs)]);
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
    await region.fleet.loseDisks(REGION);
  });
  report.say("the region is lost: all agents were killed, and all disks are empty");
  report.say(await restoreRegion(region));
  for (const { host } of region.agents) host.launch();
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

/** Regions of real agents with more than 64 members, in which changes travel through relays. */
import { availableParallelism, freemem } from "node:os";
import { must } from "@patina/base";
import { needsAll, skipBecause, type SkipOptions, thisPartOf } from "@patina/base/testing";
import { Fleet, type Host, NO_CHECKPOINTS, openRegion, until, untilEqual } from "@patina/testkit";
import { expect, onTestFinished, test } from "vitest";
import { suspectedDemotions } from "../testing/demotions.ts";

const SIZES = [80, 150];
const LOST = 10;
const STARTED_AT_ONCE = 10;
const MINUTE_MS = 60_000;
const WITHIN_MS = 6 * MINUTE_MS;
const BYTES_PER_AGENT = 93e6;
/** On a 2 GHz core, an idle agent uses up to 3 %, so more agents would leave no time for the ones that are starting. */
const AGENTS_PER_CORE = 40;

function needsRoomFor(agents: number): SkipOptions {
  const [cores, bytes] = [Math.ceil(agents / AGENTS_PER_CORE), agents * BYTES_PER_AGENT];
  return needsAll(
    skipBecause(availableParallelism() >= cores ? undefined : `${agents} agents need ${cores} cores`),
    skipBecause(freemem() > bytes ? undefined : `${agents} agents need ${Math.ceil(bytes / 1e9)} GB of free memory`),
  );
}

async function write(member: Host, id: string): Promise<void> {
  const body = { id, app: `app-${member.name.at(-1)}`, worker: member.name, state: "started" };
  await member.client.request("/v1/tables/machines/rows", { method: "PUT", body });
}

/** One after the other, since the test needs the same cores. */
async function untilEach(
  members: readonly Host[],
  what: string,
  isMet: (member: Host) => Promise<boolean>,
): Promise<void> {
  for (const member of members)
    await until(`${member.name} ${what}`, async () => isMet(member).catch(() => false), WITHIN_MS);
}

/** Asking all agents again and again would keep them from catching up, so they are first compared in pairs. */
async function untilAlike(members: readonly Host[]): Promise<void> {
  const first = must(members[0], "a member");
  for (const member of members.slice(1)) await untilEqual([first, member], WITHIN_MS);
  await untilEqual(members, WITHIN_MS);
}

async function seenAs(member: Host, state: string): Promise<string[]> {
  return (await member.members()).flatMap((it) => (it.state === state ? it.nodeId : [])).sort();
}

for (const size of thisPartOf(SIZES)) {
  const title = `${size} agents form one region, take writes, lose ten members, and end with equal rows`;
  test(title, { ...needsRoomFor(size), timeout: 40 * MINUTE_MS }, async () => {
    const fleet = await Fleet.start(openRegion(0, NO_CHECKPOINTS));
    onTestFinished(async () => fleet.stop());
    const members = await Promise.all(Array.from({ length: size }, async () => fleet.install("iad")));
    for (let first = 0; first < size; first += STARTED_AT_ONCE) {
      const wave = members.slice(first, first + STARTED_AT_ONCE);
      for (const member of wave) member.launch();
      await untilEach(wave, "is ready", async (it) => (await it.readiness()).ready);
    }
    await untilEach(members, "sees all others", async (it) => (await seenAs(it, "alive")).length === size - 1);
    for (const member of members) await write(member, `first-${member.name}`);

    const lost = members.filter((_, n) => n % (size / LOST) === 0);
    await untilAlike(members);
    const dead = (await Promise.all(lost.map(async (member) => member.digest()))).map(({ node }) => node).sort();
    await Promise.all(lost.map(async (member) => member.kill()));
    const running = members.filter(({ isRunning }) => isRunning);
    for (const member of running) await write(member, `second-${member.name}`);
    await untilEach(running, "knows the dead", async (it) => (await seenAs(it, "dead")).join() === dead.join());

    await untilAlike(running);
    const last = must(running.at(-1), "a running agent");
    for (const member of members) await last.client.request(`/v1/tables/machines/rows?id=first-${member.name}`);
    for (const member of running) await last.client.request(`/v1/tables/machines/rows?id=second-${member.name}`);
    expect(members.flatMap(({ failures }) => failures)).toEqual([]);

    const demoted = suspectedDemotions(running);
    const wronglyDemoted = demoted.filter((worker) => !lost.some(({ name }) => name === worker));
    console.log(`${demoted.length} demotions of suspected workers, ${wronglyDemoted.length} of them of running ones`);
    // Every agent demotes by itself, so one false suspicion that spreads counts once for each of them.
    expect(wronglyDemoted.length).toBeLessThan(running.length);
  });
}

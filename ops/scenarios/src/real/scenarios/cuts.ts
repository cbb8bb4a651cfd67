/** Networks that lose packets: all of them in one or both directions, or some of them. */
import { availableParallelism } from "node:os";
import { setTimeout as delay } from "node:timers/promises";
import { systemNow } from "@patina/system";
import { expectThat, type Host, seconds, expectWithin, until, untilEqual } from "@patina/testkit";
import type { Scenario } from "../scenario.ts";
import { expectNoDeaths, isDeadForAll } from "./deaths.ts";

const EQUAL_AFTER_HEAL_MS = 2000;
const SETTLED_WITHIN_MS = 30_000;
const PARTED_WITHIN_MS = 30_000;
const PASSED_ON_WITHIN_MS = 5000;
const WRITES_PER_SECOND = 50;

export const partition: Scenario = {
  name: "partition",
  title:
    "the cluster falls in two halves that both go on writing: once it is healed, all are equal within 2 s beside the work of it",
  members: { full: 10, short: 6 },
  async play({ fleet, members, writer, size, say }) {
    const half = Math.floor(members.length / 2);
    const [left, right] = [members.slice(0, half), members.slice(half)] as const;
    const cutMs = systemNow();
    await fleet.cutOff(left);
    const writes = size({ full: 10_000, short: 500 });
    await Promise.all([writer.write(left, writes), writer.write(right, writes)]);
    say(`parted, and ${writes} writes acknowledged a side in ${seconds(systemNow().monotonicMs - cutMs.monotonicMs)}`);
    await until(
      "each half takes the other for dead",
      () => {
        const isDead = (side: typeof left, whom: typeof left): boolean =>
          whom.every((it) => isDeadForAll(side, it, cutMs.wallMs));
        return isDead(left, right) && isDead(right, left);
      },
      PARTED_WITHIN_MS,
    );
    await delay(Math.max(0, size({ full: 60_000, short: 0 }) - (systemNow().monotonicMs - cutMs.monotonicMs)));
    const spentMs = cpuMsOf(members);
    await fleet.heal();
    const tookMs = await untilEqual(members, SETTLED_WITHIN_MS);
    const workMs = (cpuMsOf(members) - spentMs) / availableParallelism();
    say(`healed, and all are equal after ${seconds(tookMs)}, with all cores at it for ${seconds(workMs)}`);
    // On separate machines, the members would do this work in parallel.
    const waitedMs = tookMs - workMs;
    expectThat(waitedMs <= EQUAL_AFTER_HEAL_MS, `equal after ${seconds(tookMs)}, ${seconds(waitedMs)} of them idle`);
  },
};

export const oneWayCut: Scenario = {
  name: "one-way-cut",
  title: "one member no longer hears another: the others vouch for it, and pass on what it writes",
  members: { full: 10, short: 5 },
  async play({ fleet, members, writer, size, say }) {
    const [deaf, unheard] = [fleet.host("iad-1"), fleet.host("iad-2")];
    await writer.missingAt(deaf); // An agent's first query starts a process, which takes seconds on a busy machine.
    const { wallMs } = systemNow();
    fleet.drop([unheard], { to: [deaf], oneWay: true });
    const load = { members: () => [unheard], perSecond: WRITES_PER_SECOND };
    await writer.keepWriting(load, () => delay(size({ full: 30_000, short: 8000 })));
    const tookMs = await until(
      `${deaf.name} has what ${unheard.name} wrote`,
      async () => (await writer.missingAt(deaf)).length === 0,
    );
    expectWithin(PASSED_ON_WITHIN_MS, tookMs);
    say(`${deaf.name} has all that ${unheard.name} wrote ${seconds(tookMs)} after the last write, by way of others`);
    expectNoDeaths(members, wallMs);
    say("nobody was taken for dead");
    await fleet.heal();
  },
};

export const loss: Scenario = {
  name: "loss",
  title: "one datagram in ten is lost, for everyone: nobody is taken for dead",
  members: { full: 10, short: 5 },
  async play({ fleet, members, writer, size, say }) {
    const { wallMs } = systemNow();
    const lastsMs = size({ full: 60_000, short: 8000 });
    fleet.drop(members, { to: members, oneWay: true, protocol: "udp", percent: 10 });
    await writer.keepWriting({ members: () => members, perSecond: WRITES_PER_SECOND }, () => delay(lastsMs));
    expectNoDeaths(members, wallMs);
    say(`no false death in ${seconds(lastsMs)} among ${members.length} members`);
    await fleet.heal();
  },
};

function cpuMsOf(members: readonly Host[]): number {
  return members.reduce((sum, member) => sum + member.cpuMs(), 0);
}

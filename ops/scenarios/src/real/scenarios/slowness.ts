/** Members that run but do not keep up: one is stopped for a while, and one has a slow link. */
import { setTimeout as delay } from "node:timers/promises";
import { systemNow } from "@patina/system";
import { expectThat, seconds, untilEqual, untilJoined } from "@patina/testkit";
import type { Scenario } from "../scenario.ts";
import { expectNoDeaths, isDeadForAll } from "./deaths.ts";

const PAUSED_MS = 12_000;
const BACK_WITHIN_MS = 5000;
const SETTLED_WITHIN_MS = 60_000;
const WRITES_PER_SECOND = 50;
/** Far more than fits through 1 Mbit/s. */
const FLOOD = { perSecond: 300, bytes: 1000 } as const;
/** How much slower the median write may become for the other members. The machine's own noise stays below this. */
const SLOWER_AT_MOST = 2;

export const pause: Scenario = {
  name: "pause",
  title: "a member is stopped for 12 s and goes on: it accuses nobody, and is back at once",
  members: { full: 10, short: 5 },
  async play({ fleet, members, writer, say }) {
    const paused = fleet.host("iad-1");
    const others = fleet.peersOf(paused);
    const { wallMs } = systemNow();
    await writer.keepWriting({ members: () => others, perSecond: WRITES_PER_SECOND }, async () => {
      paused.freeze();
      await delay(PAUSED_MS);
      expectThat(
        isDeadForAll(others, paused, wallMs),
        `${paused.name} stood still for 12 s and somebody did not notice`,
      );
      paused.thaw();
      const backMs = await untilJoined(members, BACK_WITHIN_MS);
      say(`${paused.name} stood still for 12 s, was taken for dead, and is alive for all ${seconds(backMs)} later`);
    });
    expectNoDeaths([paused], wallMs);
    say(
      `it took nobody for dead; all are equal ${seconds(await untilEqual(members, SETTLED_WITHIN_MS))} after the last write`,
    );
  },
};

export const slowLink: Scenario = {
  name: "slow-link",
  title: "one member is behind 1 Mbit/s while three times as much is written: the others do not wait for it",
  members: { full: 6, short: 4 },
  async play({ fleet, members, writer, size, say }) {
    const slow = fleet.host(`iad-${members.length}`);
    const others = fleet.peersOf(slow);
    const lastsMs = size({ full: 20_000, short: 5000 });
    const load = { members: () => others, ...FLOOD };
    const { wallMs } = systemNow();
    const medianWriteMs = async (): Promise<number> =>
      median((await writer.keepWriting(load, () => delay(lastsMs))).latenciesMs);
    const before = { p50: await medianWriteMs(), settledMs: await untilEqual(members, SETTLED_WITHIN_MS) };
    say(
      `at full speed a write is acknowledged in ${before.p50.toFixed(1)} ms, and all are equal ${seconds(before.settledMs)} after the last`,
    );
    fleet.limit(slow, 1_000_000);
    const p50 = await medianWriteMs();
    const settledMs = await untilEqual(others, BACK_WITHIN_MS);
    say(
      `with ${slow.name} at 1 Mbit/s in ${p50.toFixed(1)} ms, and the others are equal ${seconds(settledMs)} after the last`,
    );
    expectThat(p50 <= SLOWER_AT_MOST * before.p50 + 1, `the others are slowed down: ${p50.toFixed(1)} ms a write`);
    expectNoDeaths(members, wallMs);
    fleet.limit(slow, Infinity);
    const caughtUpMs = await untilEqual(members, SETTLED_WITHIN_MS);
    say(`nobody was taken for dead; ${slow.name} has caught up ${seconds(caughtUpMs)} after its link is fast again`);
  },
};

function median(values: readonly number[]): number {
  return values.toSorted((a, b) => a - b)[values.length >> 1] ?? Number.NaN;
}

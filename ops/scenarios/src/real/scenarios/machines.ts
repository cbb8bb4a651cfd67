/** Faults of the machine below a member: a full disk, and a clock that is an hour ahead. */
import { join } from "node:path";
import { must } from "@patina/base";
import { expectThat, isFakeTimeInstalled, seconds, SmallDisk, until, untilEqual, WrongClock } from "@patina/testkit";
import type { Scenario } from "../scenario.js";

const DISK_MEGABYTES = 32;
const ENDS_WITHIN_MS = 10_000;
const SETTLED_WITHIN_MS = 20_000;
const ALARM_WITHIN_MS = 10_000;
const CLOCK_AHEAD = "a member's clock is far ahead: its changes are held back";

export const fullDisk: Scenario = {
  name: "full-disk",
  title: "one member's disk is full: it ends rather than serve what it cannot keep, and the others go on",
  members: { full: 5, short: 3 },
  async play({ cluster, start, writer, size, say }) {
    const full = cluster.member(0);
    const disk = new SmallDisk(join(full.dir, "disk"), DISK_MEGABYTES);
    await start();
    const others = cluster.others(full);
    const writes = size({ full: 5000, short: 500 });
    await writer.write(cluster.members, writes);
    disk.fill();
    let more = 0; // The files may have free space inside, which is used up first.
    await until(
      `${full.name} ends by itself`,
      async () => {
        await writer.write(others, writes);
        more += writes;
        return !full.isRunning;
      },
      ENDS_WITHIN_MS,
    );
    say(`${full.name} has ended: ${full.lastWords()}`);
    say(
      `the others took ${more} more writes and are equal after ${seconds(await untilEqual(others, SETTLED_WITHIN_MS))}`,
    );
    disk.clear();
    await full.start();
    say(
      `with room again it starts, and all are equal after ${seconds(await untilEqual(cluster.members, SETTLED_WITHIN_MS))}`,
    );
  },
};

export const clockAhead: Scenario = {
  name: "clock-ahead",
  title: "one clock is an hour ahead: its changes wait, with an alarm, and nobody else is dragged along",
  members: { full: 5, short: 3 },
  whyNot: () => (isFakeTimeInstalled() ? undefined : "libfaketime is not installed"),
  async play({ cluster, start, writer, size, say }) {
    const clocks = cluster.members.map((member) => {
      const clock = new WrongClock(member.dir);
      member.env = clock.env;
      return clock;
    });
    await start();
    const ahead = cluster.member(0);
    const others = cluster.others(ahead);
    const writes = size({ full: 2000, short: 200 });
    await writer.write(cluster.members, writes);
    await untilEqual(cluster.members, SETTLED_WITHIN_MS);
    must(clocks[0], "a clock").set(3_600_000);
    await until(
      `the clock of ${ahead.name} is seen to step`,
      async () => {
        await writer.write([ahead], 1);
        return others.every((member) => member.logged().some(({ msg }) => msg === CLOCK_AHEAD));
      },
      ALARM_WITHIN_MS,
    );
    say(`${ahead.name} is an hour ahead and writes: every other raises the alarm`);
    await writer.write(others, writes);
    const [other] = others;
    const equalMs = await untilEqual(others, SETTLED_WITHIN_MS);
    const waiting = (await writer.missingAt(must(other, "another member"))).length;
    expectThat(waiting > 0, "a change from an hour ahead was taken at once");
    say(`the others write on and are equal after ${seconds(equalMs)}; ${waiting} changes wait`);
    for (const clock of clocks) clock.set(3_600_000);
    say(`an hour later all are equal after ${seconds(await untilEqual(cluster.members, SETTLED_WITHIN_MS))}`);
  },
};

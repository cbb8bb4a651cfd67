/** Faults of the machine below a member: a full disk, and a clock that is an hour ahead. */
import { must } from "@patina/base";
import { expectThat, seconds, until, untilEqual } from "@patina/testkit";
import type { Scenario } from "../scenario.js";

const ENDS_WITHIN_MS = 10_000;
const SETTLED_WITHIN_MS = 20_000;
const ALARM_WITHIN_MS = 10_000;
const CLOCK_AHEAD = "a member's clock is far ahead: its changes are held back";

export const fullDisk: Scenario = {
  name: "full-disk",
  title: "one member's disk is full: it ends rather than serve what it cannot keep, and the others go on",
  members: { full: 5, short: 3 },
  async play({ fleet, members, writer, size, say }) {
    const full = fleet.host("iad-1");
    const others = fleet.peersOf(full);
    const writes = size({ full: 5000, short: 500 });
    await writer.write(members, writes);
    full.fillDisk();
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
    full.freeDisk();
    await full.start();
    say(`with room again it starts, and all are equal after ${seconds(await untilEqual(members, SETTLED_WITHIN_MS))}`);
  },
};

export const clockAhead: Scenario = {
  name: "clock-ahead",
  title: "one clock is an hour ahead: its changes wait, with an alarm, and nobody else is dragged along",
  members: { full: 5, short: 3 },
  async play({ fleet, members, writer, size, say }) {
    const ahead = fleet.host("iad-1");
    const others = fleet.peersOf(ahead);
    const writes = size({ full: 2000, short: 200 });
    await writer.write(members, writes);
    await untilEqual(members, SETTLED_WITHIN_MS);
    await ahead.setClock({ hours: 1 });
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
    await Promise.all(others.map(async (member) => member.setClock({ hours: 1 })));
    say(`an hour later all are equal after ${seconds(await untilEqual(members, SETTLED_WITHIN_MS))}`);
  },
};

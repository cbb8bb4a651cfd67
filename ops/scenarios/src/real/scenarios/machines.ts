/** Faults of the machine below a member: a full disk, and a clock that is an hour ahead. */
import { expectThat, type Host, seconds, until, untilEqual } from "@patina/testkit";
import type { Scenario } from "../scenario.ts";

const REFUSES_WITHIN_MS = 30_000;
const SETTLED_WITHIN_MS = 20_000;
const ALARM_WITHIN_MS = 30_000;

export const fullDisk: Scenario = {
  name: "full-disk",
  title:
    "one member's disk is full: it refuses writes and keeps answering, the others go on, and it catches up by itself",
  members: { full: 5, short: 3 },
  async play({ fleet, members, writer, size, say }) {
    const full = fleet.host("iad-1");
    const others = fleet.peersOf(full);
    const writes = size({ full: 5000, short: 500 });
    await writer.write(members, writes);
    full.fillDisk();
    let more = 0; // The files may have free space inside, which is used up first.
    let finding: string | undefined;
    await until(
      `${full.name} refuses writes`,
      async () => {
        await writer.write(others, writes);
        more += writes;
        finding = (await full.readiness())?.warnings?.find((text) => text.includes("refuses writes"));
        return finding !== undefined;
      },
      REFUSES_WITHIN_MS,
    );
    say(`${full.name} says: ${finding}`);
    say(
      `the others took ${more} more writes and are equal after ${seconds(await untilEqual(others, SETTLED_WITHIN_MS))}`,
    );
    full.freeDisk();
    say(`with room again, all are equal after ${seconds(await untilEqual(members, SETTLED_WITHIN_MS))}`);
    expectThat(full.failures.length === 0, `${full.name} has ended: ${full.failures.join()}`);
  },
};

export const clockAhead: Scenario = {
  name: "clock-ahead",
  title: "one clock is an hour ahead: its host says so, and all writes spread before and after the correction",
  members: { full: 5, short: 3 },
  async play({ fleet, members, writer, size, say }) {
    const ahead = fleet.host("iad-1");
    const writes = size({ full: 2000, short: 200 });
    await writer.write(members, writes);
    await untilEqual(members, SETTLED_WITHIN_MS);
    await ahead.setClock({ hours: 1 });
    await writer.write(members, writes);
    await until(`${ahead.name} reports its clock`, async () => reportsClock(ahead), ALARM_WITHIN_MS);
    say(`${ahead.name} is an hour ahead: all are equal after ${seconds(await untilEqual(members, SETTLED_WITHIN_MS))}`);
    for (const other of fleet.peersOf(ahead))
      expectThat(!(await reportsClock(other)), `${other.name} doubts a right clock`);
    await ahead.correctClock();
    await writer.write(members, writes);
    say(`after the correction all are equal after ${seconds(await untilEqual(members, SETTLED_WITHIN_MS))}`);
    await until(`${ahead.name} ends its report`, async () => !(await reportsClock(ahead)), ALARM_WITHIN_MS);
  },
};

async function reportsClock(host: Host): Promise<boolean> {
  return ((await host.readiness()).warnings ?? []).some((text) => text.includes("clock"));
}

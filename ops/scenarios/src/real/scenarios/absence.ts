/** A member that was down while very many versions were written. */
import { systemNow } from "@patina/system";
import { expectThat, seconds, untilEqual } from "@patina/testkit";
import type { Scenario } from "../scenario.ts";

const CATCHES_UP_WITHIN_MS = 120_000;
const BOOTSTRAP_DONE = "catching up by snapshot: done";
/** Versions per row, so that there are far fewer rows than versions. */
const VERSIONS_PER_ROW = 10;

export const absence: Scenario = {
  name: "absence",
  title: "a member misses more versions (200,000) than it could ask for: it catches up by snapshot",
  members: { full: 3, short: 3 },
  async play({ fleet, members, writer, size, say }) {
    const away = fleet.host("iad-3");
    const others = fleet.peersOf(away);
    await away.stop();
    const versions = size({ full: 200_000, short: 60_000 });
    const { monotonicMs } = systemNow();
    await writer.overwrite(others, versions, versions / VERSIONS_PER_ROW);
    await untilEqual(others, CATCHES_UP_WITHIN_MS);
    say(
      `${away.name} is away while ${versions} versions are written in ${seconds(systemNow().monotonicMs - monotonicMs)}`,
    );
    const startMs = systemNow();
    await away.start();
    const readyMs = systemNow().monotonicMs - startMs.monotonicMs;
    await untilEqual(members, CATCHES_UP_WITHIN_MS);
    say(
      `it is ready ${seconds(readyMs)} after its start, and equal after ${seconds(systemNow().monotonicMs - startMs.monotonicMs)}`,
    );
    const isDone = away.logged(startMs.wallMs).some(({ msg }) => msg === BOOTSTRAP_DONE);
    expectThat(isDone, `${away.name} did not catch up by snapshot`);
  },
};

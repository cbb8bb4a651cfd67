/** Members that are killed during their work, or restarted in order. */
import { must } from "@patina/base";
import { systemNow } from "@patina/system";
import { expectThat, type Host, seconds, expectWithin, until, untilEqual } from "@patina/testkit";
import type { Scenario } from "../scenario.ts";
import { deathMs, isDeadForAll } from "./deaths.ts";

/** Short runs share their machine with other tests, and a member that runs late gives a suspect more time. */
const DETECTED_WITHIN_MS = { full: 8000, short: 30_000 };
const SETTLED_WITHIN_MS = 20_000;
const WRITES_PER_SECOND = 50;

export const crash: Scenario = {
  name: "crash",
  title: "a member is killed with SIGKILL under writes: all others know within 8 s, and it catches up",
  members: { full: 10, short: 5 },
  async play({ fleet, members, writer, say, size }) {
    const victim = fleet.host(`iad-${members.length}`);
    const others = fleet.peersOf(victim);
    const load = { members: () => members.filter(({ isRunning }) => isRunning), perSecond: WRITES_PER_SECOND };
    await writer.keepWriting(load, async () => {
      const killedMs = systemNow().wallMs;
      await victim.kill();
      await until(
        `all others know that ${victim.name} is dead`,
        () => isDeadForAll(others, victim, killedMs),
        2 * size(DETECTED_WITHIN_MS),
      );
      const detectedMs = others.map((member) => must(deathMs(member, victim, killedMs), "a death") - killedMs);
      const [first, last] = [Math.min(...detectedMs), Math.max(...detectedMs)];
      expectWithin(size(DETECTED_WITHIN_MS), last);
      say(`${victim.name} is killed: the first knows after ${seconds(first)}, the last after ${seconds(last)}`);
      await victim.start();
    });
    say(`it is back, and all are equal ${seconds(await untilEqual(members, SETTLED_WITHIN_MS))} after the last write`);
  },
};

export const rollingRestart: Scenario = {
  name: "rolling-restart",
  title: "every member is stopped and started in turn under writes: none that was acknowledged is lost",
  members: { full: 10, short: 3 },
  async play({ members, writer, say }) {
    const load = { members: () => members.filter((member) => member !== next), perSecond: WRITES_PER_SECOND };
    let next: Host | undefined;
    const { latenciesMs, refused } = await writer.keepWriting(load, async () => {
      for (const member of members) {
        next = member; // Sends it no more writes and awaits the last ones, as a load balancer would.
        await writer.untilAnswered();
        await member.stop();
        await member.start();
        next = undefined;
      }
    });
    say(`all ${members.length} restarted: ${latenciesMs.length} writes acknowledged, ${refused} refused`);
    expectThat(refused === 0, `${refused} writes were refused by members that were not restarting`);
    say(`all are equal ${seconds(await untilEqual(members, SETTLED_WITHIN_MS))} after the last write`);
  },
};

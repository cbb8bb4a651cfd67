/** How soon a dead host loses its traffic, and that a running host keeps it. The region has the hosts a, b and c unless a test says otherwise. */
import { sized } from "@patina/base/testing";
import { describe, expect, test } from "vitest";
import { type HistoryOptions, HostHistory } from "./history.ts";

interface Sample {
  /** The time since the observed steps began. */
  readonly ms: number;
  /** The healthy machines, such as `a1 c1`. */
  readonly list: string;
  /** The agent's replica is current, so it calls its lists complete. */
  readonly isComplete: boolean;
  readonly deadMembers: number;
  readonly problems: readonly string[];
}

const SAMPLE_EVERY_MS = 20;
const SEEDS = Array.from({ length: sized(3, 20) }, (_, n) => n + 1);
const ALL = "a1 b1 c1";

/** Plays `first` unobserved, and then `steps`. Returns the samples of each running agent whose id is in `at`. */
async function play(first: string, steps: string, at: string, options: HistoryOptions): Promise<Sample[][]> {
  return HostHistory.with(options, async (history) => {
    const { world } = history;
    await world.run(((options.seed ?? 1) * 370) % 1000); // Each seed begins at another point of a round of probes.
    expect(await history.play(first)).toBe(true);
    const beganMs = world.nowMs;
    const samples = Array.from(at, (id) => {
      const taken: Sample[] = [];
      world.every(SAMPLE_EVERY_MS, () => {
        const { process } = history.host(id);
        if (process === undefined) return;
        taken.push({
          ms: world.nowMs - beganMs,
          list: process.passing().join(" "),
          isComplete: process.replica.may("count-as-current"),
          deadMembers: process.members().filter(({ state }) => state === "dead").length,
          problems: process.problems(),
        });
      });
      return taken;
    });
    expect(await history.play(steps)).toBe(true);
    const { violations } = history.invariants;
    expect(violations, violations.join("; ")).toEqual([]);
    return samples;
  });
}

const changesOf = (samples: readonly Sample[]): string[] =>
  samples.map(({ list }) => list).filter((list, at, lists) => list !== lists[at - 1]);
/** The first sample from which the list stays as it is at the end. */
const settled = (samples: readonly Sample[]): Sample | undefined =>
  samples[samples.findLastIndex(({ list }) => list !== samples.at(-1)?.list) + 1];

describe.each([0, 1].flatMap((routers) => SEEDS.map((seed) => ({ routers, seed }))))(
  "with $routers routers and seed $seed",
  (options) => {
    test("a host that loses power is avoided before it is declared dead, and no finding says so", async () => {
      for (const samples of await play("wait 1s", "crash b; wait 12s", "ac", options)) {
        expect(changesOf(samples)).toEqual([ALL, "a1 c1"]);
        expect(settled(samples)).toMatchObject({ deadMembers: 0 });
        expect(settled(samples)?.ms).toBeLessThan(2500);
        expect(samples.flatMap(({ problems }) => problems)).not.toContain("unconfirmed-worker");
      }
    });

    test("a frozen agent gets its traffic back as soon as it runs, also the second time", async () => {
      for (const samples of await play("pause b 3s; wait 45s", "pause b 3s; wait 6s", "ac", options)) {
        expect(changesOf(samples)).toEqual([ALL, "a1 c1", ALL]);
        expect(settled(samples)?.ms).toBeLessThan(3100);
      }
    });

    test("a tenth of the packets is lost, and the lists stay whole", async () => {
      const samples = (await play("lossy", "wait 60s", "abc", options)).flat();
      expect(samples.filter(({ list }) => list === ALL).length / samples.length).toBeGreaterThanOrEqual(0.99);
    });

    test("two hosts without gossip between them list each other again after one has paused", async () => {
      for (const samples of await play("block b c; wait 30s; pause b 10s; wait 10s", "wait 30s", "abc", options)) {
        expect(samples.at(-1)?.list, "a running host stays hidden after its pause").toBe(ALL);
        expect(settled(samples)?.ms).toBeLessThan(15_000);
      }
    });

    test.each([
      [2, "a1 b1"],
      [3, ALL],
    ])("gossip is blocked between all %i hosts, and every host stays listed", async (hosts, list) => {
      const at = "abc".slice(0, hosts);
      for (const samples of await play("wait 1s", "firewall; wait 90s; heal; wait 10s", at, { ...options, hosts }))
        expect(changesOf(samples)).toEqual([list]);
    });

    test("two hosts lose power, and the last one lists only its own machine", async () => {
      const [samples = []] = await play("wait 1s", "crash b c; wait 40s", "a", options);
      expect(settled(samples)?.list).toBe("a1");
      expect(settled(samples)?.ms).toBeLessThan(11_000);
    });

    test("two hosts lose power in turn, and the second is noticed as quickly as the first", async () => {
      for (const gap of ["3s", "7s", "12s"]) {
        const [samples = []] = await play(`crash b; wait ${gap}`, "crash c; wait 45s", "a", options);
        expect(settled(samples)?.list).toBe("a1");
        expect(settled(samples)?.ms, "one death slows the detection of the next").toBeLessThan(11_000);
      }
    });

    test("an isolated host lists only its own machine, and its second isolation is like the first", async () => {
      for (const first of ["wait 1s", "cut a; wait 20s; heal; wait 5s", "cut a; wait 4s; heal; wait 2s"]) {
        const [samples = []] = await play(first, "cut a; wait 20s", "a", options);
        expect(samples.find(({ list }) => list !== ALL)).toMatchObject({ isComplete: false });
        expect(settled(samples)?.list).toBe("a1");
        expect(settled(samples)?.ms).toBeLessThan(11_000);
      }
    });

    test("after an isolation, no complete list omits a host for having been dead", async () => {
      const [samples = []] = await play("slow; cut a; wait 20s", "heal; wait 15s", "a", options);
      expect(samples.filter(({ isComplete, deadMembers }) => isComplete && deadMembers > 0)).toEqual([]);
      expect(samples.at(-1)).toMatchObject({ list: ALL, isComplete: true });
    });
  },
);

describe.each(SEEDS)("with seed %i", (seed) => {
  const standalone = { seed, routers: 0 };

  test("all survivors of ten hosts avoid a dead one within three seconds", async () => {
    for (const samples of await play("wait 1s", "crash b; wait 8s", "acdefghij", { ...standalone, hosts: 10 })) {
      expect(changesOf(samples)).toHaveLength(2);
      expect(settled(samples)?.ms).toBeLessThan(3000);
    }
  });

  test("the accusations of a host that receives nothing move no other host's traffic", async () => {
    for (const samples of await play("wait 1s", "deafen e; wait 30s", "abcd", { ...standalone, hosts: 5 }))
      expect(changesOf(samples).filter((list) => !list.startsWith("a1 b1 c1 d1"))).toEqual([]);
  });

  test("clean restarts move no traffic", async () => {
    for (const samples of await play("lossy", "stop b; wait 4s; start b; wait 4s", "ac", standalone))
      expect(changesOf(samples)).toEqual([ALL]);
  });

  test("a suspicion takes only the room that a late worker leaves", async () => {
    const [five = []] = await play("stall b; wait 15s", "crash c; wait 5s", "a", { ...standalone, hosts: 5 });
    expect(changesOf(five)).toEqual(["a1 c1 d1 e1"]);
    const [seven = []] = await play("stall b; wait 15s", "crash c d; wait 5s", "a", { ...standalone, hosts: 7 });
    expect(changesOf(seven)).toEqual(["a1 c1 d1 e1 f1 g1", expect.stringMatching(/^a1 [cd]1 e1 f1 g1$/)]);
  });

  test("a dead host stays out when the other of two dead hosts returns", async () => {
    const [samples = []] = await play("crash b c; wait 20s", "wait 1s; start b; wait 15s", "a", standalone);
    expect(changesOf(samples)).toEqual(["a1", "a1 b1"]);
    expect(samples.at(-1)?.isComplete).toBe(true);
  });

  test("dead hosts stay out when the last host restarts", async () => {
    const [samples = []] = await play("crash b c; wait 20s; stop a", "start a; wait 30s", "a", standalone);
    expect(changesOf(samples)).toEqual(["a1"]);
  });

  test.each([
    [2, "a1"],
    [3, "a1 c1"],
  ])("one of %i hosts loses power while gossip is blocked, and leaves the lists", async (hosts, list) => {
    const [samples = []] = await play("firewall; wait 30s", "crash b; wait 20s", "a", { ...standalone, hosts });
    expect(settled(samples)).toMatchObject({ list });
    expect(settled(samples)?.ms).toBeLessThan(15_000);
  });

  test("gossip is blocked host by host, and all hosts end up listed", async () => {
    for (const samples of await play("wall a; wait 30s; wall b; wait 10s", "wait 10s", "abc", standalone))
      expect(changesOf(samples)).toEqual([ALL]);
  });

  test("the other host of two is hidden when it is declared dead", async () => {
    const [samples = []] = await play("wait 1s", "crash b; wait 12s", "a", { ...standalone, hosts: 2 });
    expect(samples.filter(({ list, deadMembers }) => (list === "a1") !== (deadMembers === 1))).toEqual([]);
  });
});

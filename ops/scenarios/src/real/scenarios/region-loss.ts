/** A region that loses all members and disks at a random moment, and is restored from its checkpoints. */
import { readdir } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { Rng } from "@patina/base";
import { systemNow } from "@patina/system";
import { expectThat, seconds, until, untilEqual } from "@patina/testkit";
import type { Scenario } from "../scenario.ts";

const WRITES_PER_SECOND = 100;
const ROUNDS = { full: 20, short: 1 };
/** The region is killed after a random time in this range. */
const LIVES_MS = { from: 11_000, to: 31_000 };
/**
 * A delta is taken every 10 s, and the newest one may not have been complete. Short runs share their machine with other tests.
 */
const LOST_MAX_MS = { full: 10_000 + 3000, short: 120_000 };
const SETTLED_WITHIN_MS = 60_000;

export const regionLoss: Scenario = {
  name: "region-loss",
  title: "every member and every disk is lost at once under writes: nothing older than 10 s and an upload is missing",
  members: { full: 3, short: 3 },
  takesCheckpoints: true,
  async play({ fleet, members, writer, size, say }) {
    const store = join(fleet.dir, "checkpoints", "v1", "iad", "m");
    const rng = new Rng(systemNow().wallMs % 2 ** 31);
    const oldestMs: number[] = [];
    const load = { members: () => members, perSecond: WRITES_PER_SECOND };
    for (let round = 0; round < size(ROUNDS); round++) {
      let killedMs = 0;
      await writer.keepWriting(load, async () => {
        await until(
          "there is a checkpoint",
          async () => (await readdir(store).catch(() => [])).length > 0,
          SETTLED_WITHIN_MS,
        );
        await delay(LIVES_MS.from + rng.below(LIVES_MS.to - LIVES_MS.from));
        killedMs = systemNow().wallMs;
        await fleet.loseDisks("iad");
      });
      const { monotonicMs } = systemNow();
      await fleet.startAgents();
      await untilEqual(members, SETTLED_WITHIN_MS);
      const tookMs = systemNow().monotonicMs - monotonicMs;
      const missing = await writer.missingAt(fleet.host("iad-1"));
      const lostMs = missing.map((key) => killedMs - (writer.acknowledged.get(key) ?? 0));
      oldestMs.push(Math.max(0, ...lostMs));
      writer.ignoreLosses(missing);
      say(
        `back after ${seconds(tookMs)}; of ${writer.acknowledged.size + missing.length} rows ${missing.length} are missing, the oldest ${seconds(oldestMs.at(-1) ?? 0)} old`,
      );
    }
    const worstMs = Math.max(...oldestMs);
    say(`${oldestMs.length} losses: the oldest row missing was written ${seconds(worstMs)} before`);
    expectThat(worstMs <= size(LOST_MAX_MS), `a row written ${seconds(worstMs)} before the loss is missing`);
  },
};

/** Lets the days before an episode pass, in peace or while an accident lasts. */
import { setTimeout as delay } from "node:timers/promises";
import { fromNowOn } from "./accidents/happening.ts";
import { playAccident } from "./accidents/play.ts";
import type { Allowance } from "./checks/verdicts.ts";
import { DELAYS_MS } from "./delays.ts";
import { replaceMachines } from "./operations/apps.ts";
import type { PlannedAccident } from "./plan.ts";
import { LARGE_APP, type Scene, workersOf, type World } from "./world.ts";

/** Removal, the deletion of rows and forgetting each need a jump, and some seconds after it. */
const JUMPS = 3;
const AFTER_LAST_JUMP_MS = 8000;
/** A jump also skips whatever is left of the previous jump's time to recover, so the next one has to wait that long. */
const BETWEEN_JUMPS_MS = DELAYS_MS.recovery;
/** Ages are judged before a jump makes them all huge, and the routers have heard both sides of a partition. */
const BEFORE_JUMPS_MS = 20_000;
/** So many rows do not fit into one packet. */
const REPLACED_PER_WORKER = 60;

/**
 * In a jump of the clocks, leases and followed apps run out, and every link has been silent for days, as never in days that really pass.
 * So machines are hidden, and changes wait until the links are open again.
 */
function afterJump(): Allowance {
  const isRecent = fromNowOn();
  return { ageless: ({ kind }) => kind === "missing", endpoints: ({ changedMs }) => isRecent(changedMs) };
}

export async function passQuietly(
  { fleet, verdicts }: World,
  days: number,
  untilRight: () => Promise<void>,
): Promise<void> {
  const end = verdicts.allow(afterJump());
  await fleet.skip({ hours: 24 * days });
  await untilRight();
  end(0);
}

/** Workers on all sides of the accident replace machines first, so that lists have something to lack. */
export async function passDuring(scene: Scene, days: number, accident: PlannedAccident): Promise<void> {
  const { fleet, verdicts, hurtApps, claimed, say } = scene;
  say(`${days} days will pass during the next accident, which ends some seconds after them`);
  await playAccident(scene, accident, async () => {
    const writers = workersOf(fleet).filter((worker) => !claimed.has(worker));
    await Promise.all(writers.map(async (worker) => replaceMachines(scene, worker, LARGE_APP, REPLACED_PER_WORKER)));
    await delay(BEFORE_JUMPS_MS);
    hurtApps.forgetOut();
    for (let jump = 0; jump < JUMPS; jump++) {
      say(`${(days / JUMPS).toFixed(1)} days pass`);
      const end = verdicts.allow(afterJump());
      await fleet.skip({ hours: (24 * days) / JUMPS });
      end(DELAYS_MS.recovery);
      await delay(jump < JUMPS - 1 ? BETWEEN_JUMPS_MS : AFTER_LAST_JUMP_MS);
    }
  });
}

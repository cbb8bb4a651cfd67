/** Runs `patina status` all year. It must fail while an answer stays wrong, whatever excuses that answer. */
import { monotonicMs } from "@patina/system";
import { DELAYS_MS } from "../delays.ts";
import { Repeating } from "../repeating.ts";
import type { World } from "../world.ts";
import type { Wrong } from "./verdicts.ts";

const LOOK_EVERY_MS = 1000;
/** The pause between two runs while all answers are right. The command shares the cores with the agents. */
const CALM_RUN_EVERY_MS = 8000;

export class StatusCheck {
  /** How often the command has failed while an answer was wrong. */
  alarms = 0;
  readonly #looking: Repeating;
  /** The last run that was green. */
  #green = { fromMs: -Infinity, toMs: -Infinity };
  #ranMs = -Infinity;

  constructor(world: World) {
    this.#looking = new Repeating(LOOK_EVERY_MS, async () => this.#look(world));
  }

  async stop(): Promise<void> {
    await this.#looking.stop();
  }

  async #look({ fleet, verdicts, hurtApps }: World): Promise<void> {
    const lasting = verdicts.wrong.filter(({ firstMs, lastMs }) => lastMs - firstMs > DELAYS_MS.notice);
    // An answer may become right while the command runs, so it must be wrong once more afterwards.
    for (const { question, firstMs, lastMs, machines } of lasting) {
      const isLate = verdicts.allowancesAt(this.#green.fromMs).some(({ isNoticedLate }) => isNoticedLate);
      if (firstMs + (isLate ? DELAYS_MS.stall : DELAYS_MS.notice) <= this.#green.fromMs && lastMs > this.#green.toMs)
        verdicts.fail("status", `it is green while this is wrong: ${[question, ...machines].join(" ")}`);
    }
    const fromMs = monotonicMs();
    // A removed host keeps its last answer, and a green run waits for the next one.
    const isRecent = ({ lastMs }: Wrong): boolean => lastMs > Math.max(this.#green.toMs, fromMs - DELAYS_MS.notice);
    const isDue = lasting.some(isRecent);
    if (!isDue && fromMs <= this.#ranMs + CALM_RUN_EVERY_MS) return;
    const { status, stdout } = await fleet.patina("status", "-o", "json");
    this.#ranMs = monotonicMs();
    hurtApps.judge(stdout, fromMs);
    // The command sees the end of an accident at once, whereas the lists need their usual delay. A later run judges those.
    const isEndSpreading = verdicts.hasAccidentEndedBetween(fromMs - DELAYS_MS.change, this.#ranMs);
    if (status === 0 && !isEndSpreading) this.#green = { fromMs, toMs: this.#ranMs };
    if (status !== 0 && isDue) this.alarms++;
  }
}

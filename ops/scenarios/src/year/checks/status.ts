/** `patina status` must fail while an answer stays wrong, whatever excuses that answer. */
import { monotonicMs } from "@patina/system";
import type { Fleet } from "@patina/testkit";
import { DELAYS_MS } from "../delays.js";
import { Repeating } from "../repeating.js";
import type { Verdicts, Wrong } from "./verdicts.js";

const LOOK_EVERY_MS = 1000;

export class StatusCheck {
  /** How often the command has failed while an answer was wrong. */
  alarms = 0;
  readonly #looking: Repeating;
  /** The last run that was green. */
  #green = { fromMs: -Infinity, toMs: -Infinity };

  constructor(fleet: Fleet, verdicts: Verdicts) {
    this.#looking = new Repeating(LOOK_EVERY_MS, async () => this.#look(fleet, verdicts));
  }

  async stop(): Promise<void> {
    await this.#looking.stop();
  }

  async #look(fleet: Fleet, verdicts: Verdicts): Promise<void> {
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
    if (!lasting.some(isRecent)) return;
    if ((await fleet.patina("status")).status === 0) this.#green = { fromMs, toMs: monotonicMs() };
    else this.alarms++;
  }
}

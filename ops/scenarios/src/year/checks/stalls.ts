/**
 * Measures when this process stands still: on busy cores, or while it builds a fault. It then neither sends the deletion of a machine
 * that it has ended, nor reads its watches, so that time is no delay of Patina's.
 */
import { monotonicMs } from "@patina/system";
import { seconds } from "@patina/testkit";

const LOOK_EVERY_MS = 100;
/** The margin of the year's delays covers shorter ones. */
const STALL_MIN_MS = 1000;

export class Stalls {
  readonly #past: { readonly fromMs: number; readonly toMs: number }[] = [];
  readonly #say: (line: string) => void;
  #lookedMs = monotonicMs();

  constructor(say: (line: string) => void) {
    this.#say = say;
    setInterval(() => this.#look(), LOOK_EVERY_MS).unref();
  }

  msBetween(fromMs: number, toMs: number): number {
    this.#look(); // The caller's timer may be the first one after a stall.
    return this.#past.reduce((sum, it) => sum + Math.max(0, Math.min(toMs, it.toMs) - Math.max(fromMs, it.fromMs)), 0);
  }

  #look(): void {
    const [fromMs, toMs] = [this.#lookedMs, monotonicMs()];
    this.#lookedMs = toMs;
    if (toMs - fromMs < STALL_MIN_MS) return;
    this.#past.push({ fromMs, toMs });
    this.#say(`the checks have stood still for ${seconds(toMs - fromMs)}`);
  }
}

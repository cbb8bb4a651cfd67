/** Tells a member when the check of the backup is its turn. No claim is needed: members agree on the turn, and a second check only costs requests. */
import { turnOf } from "@patina/checkpoint";

const CHECK_EVERY_MS = 5 * 60_000;

export class CheckTurns {
  readonly #cluster: string;
  readonly #self: string;
  readonly #others: () => readonly string[];
  #period: number | undefined;

  /** `others` are the other live members. */
  constructor(cluster: string, self: string, others: () => readonly string[]) {
    [this.#cluster, this.#self, this.#others] = [cluster, self, others];
  }

  /** True once in each period that is this member's. `nowMs` is the store's time. */
  take(nowMs: number): boolean {
    const period = Math.floor(nowMs / CHECK_EVERY_MS);
    if (period === this.#period) return false;
    this.#period = period;
    return turnOf(this.#self, [this.#self, ...this.#others()], this.#cluster, { work: "check", period }) === 0;
  }
}

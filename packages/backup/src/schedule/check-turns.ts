/**
 * Every five minutes, one member of a cluster checks that the backup can be restored. This class tells a member when it
 * is its turn. All members compute the same order, so they need no coordination. If two members disagree and both
 * check, that costs only a few extra requests.
 */
import { countMembersAhead } from "@patina/checkpoint";

const CHECK_EVERY_MS = 5 * 60_000;

export class CheckTurns {
  readonly #cluster: string;
  readonly #self: string;
  readonly #others: () => readonly string[];
  #period: number | undefined;

  /** `others` are the other live members. */
  constructor(cluster: string, self: string, others: () => readonly string[]) {
    this.#cluster = cluster;
    this.#self = self;
    this.#others = others;
  }

  /** Returns true on the first call in each period in which this member has the turn. `nowMs` is the store's time. */
  tryTakeTurn(nowMs: number): boolean {
    const period = Math.floor(nowMs / CHECK_EVERY_MS);
    if (period === this.#period) return false;
    this.#period = period;
    return (
      countMembersAhead(this.#self, [this.#self, ...this.#others()], this.#cluster, { work: "check", period }) === 0
    );
  }
}

/**
 * Causal stability: finds the versions that every member holds, so that their tombstones can be forgotten.
 *
 * It is not enough that all members hold a deletion. A member may have written the row before it received the deletion,
 * and that older write may still be on its way to a member that has already forgotten the tombstone. So stability takes
 * two rounds: versions that all members held in the first round are stable once all members hold every version that any
 * member held then.
 *
 *   reports of all members ──► candidate: versions held by all, and versions held by any
 *   reports of all members, each with every version that any held ──► candidate is stable, next candidate
 *
 * Members report only versions that are on disk, because a member must not come back from a power loss with less than
 * it reported. Old reports remain valid: a copy keeps what it holds, and a member that lost its disk has a new copy. Only
 * a report's contribution to the round is kept, since a thousand members report in turn.
 */
import {
  coversHeads,
  gaplessHead,
  type Heads,
  type HeldVersions,
  type Holdings,
  type Now,
  type OriginId,
} from "@patina/base";

/** Result of one round, waiting for a later round that makes it stable. */
interface Candidate {
  readonly heldByAll: Heads;
  readonly heldByAny: Heads;
  readonly sinceMs: number;
  /** Rounds in which some member lacked a version of `heldByAny`. */
  failures: number;
}

/**
 * A candidate that is not stable after this many rounds, and after the patience time, is replaced. A member that is
 * gone for good may have been the only one to hold a version it reported.
 */
const FAILURES_MAX = 4;

export class Stability {
  #round = new Round();
  #candidate: Candidate | undefined;
  readonly #patienceMs: number;

  /**
   * `patienceMs`: the time that a candidate gets at least. In a busy cluster, members report new versions only as often
   * as they sync to disk.
   */
  constructor(patienceMs: number) {
    this.#patienceMs = patienceMs;
  }

  /** Records that an enlisted copy holds these versions on disk. Only its first report in a round counts. */
  noteHeld(copy: OriginId, holdings: Holdings): void {
    this.#round.note(copy, holdings);
  }

  /** The same for a copy that holds what this member holds now, except for the `listed` origins. */
  noteAlike(copy: OriginId, listed: Holdings, mine: HeldVersions): void {
    this.#round.noteAlike(copy, listed, mine);
  }

  /** Whether all `copies` have reported in this round. */
  isRoundOver(copies: readonly OriginId[]): boolean {
    return this.#round.isOf(copies);
  }

  /**
   * Ends the round when all `copies` have reported, including those of members that are down. Returns the newly stable
   * version per origin, or undefined if there is none.
   */
  advance(copies: readonly OriginId[], { monotonicMs }: Pick<Now, "monotonicMs">): Heads | undefined {
    if (!this.#round.isOf(copies)) return undefined;
    const { heldByAll, heldByAny } = this.#round.end();
    this.#round = new Round();
    const before = this.#candidate;
    const isStable = before !== undefined && coversHeads(heldByAll, before.heldByAny);
    const isOverdue = before !== undefined && monotonicMs - before.sinceMs >= this.#patienceMs;
    if (before === undefined || isStable || (++before.failures >= FAILURES_MAX && isOverdue)) {
      this.#candidate = { heldByAll, heldByAny, sinceMs: monotonicMs, failures: 0 };
    }
    return isStable ? before.heldByAll : undefined;
  }
}

/** Per origin, the lowest gap-free version and the highest version among all reports. */
class Round {
  readonly heldByAll = new Map<OriginId, number>();
  readonly heldByAny = new Map<OriginId, number>();
  readonly #reported = new Set<OriginId>();
  /** The previous report. In a quiet cluster all members report the same object. */
  #last: Holdings | undefined;
  /** Set once a report has referred to this member's holdings. */
  #mine: HeldVersions | undefined;

  note(copy: OriginId, holdings: Holdings): void {
    if (this.#reported.has(copy)) return;
    this.#reported.add(copy);
    this.#add(holdings);
  }

  /**
   * Holdings only grow. So for origins that such reports do not list, this member's holdings at the first of them are a lower bound,
   * and those at the end of the round an upper bound. Both can only delay stability.
   */
  noteAlike(copy: OriginId, listed: Holdings, mine: HeldVersions): void {
    if (this.#reported.has(copy)) return;
    this.#reported.add(copy);
    if (this.#mine === undefined) this.#add(mine.all());
    this.#mine = mine;
    for (const [origin, holding] of listed) {
      if (holding.head > (this.heldByAny.get(origin) ?? 0)) this.heldByAny.set(origin, holding.head);
      if (gaplessHead(holding) < (this.heldByAll.get(origin) ?? 0)) this.heldByAll.set(origin, gaplessHead(holding));
    }
  }

  end(): this {
    if (this.#mine !== undefined) this.#add(this.#mine.all());
    return this;
  }

  #add(holdings: Holdings): void {
    if (holdings === this.#last) return;
    const isFirst = this.#last === undefined;
    this.#last = holdings;
    for (const [origin, holding] of holdings) {
      if (isFirst) this.heldByAll.set(origin, gaplessHead(holding));
      this.heldByAny.set(origin, Math.max(holding.head, this.heldByAny.get(origin) ?? 0));
    }
    if (isFirst) return;
    for (const [origin, head] of this.heldByAll) {
      const theirs = gaplessHead(holdings.get(origin));
      if (theirs < head) this.heldByAll.set(origin, theirs);
    }
  }

  isOf(copies: readonly OriginId[]): boolean {
    return (
      copies.length > 0 && this.#reported.size >= copies.length && copies.every((copy) => this.#reported.has(copy))
    );
  }
}

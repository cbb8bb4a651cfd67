/**
 * Finds the stable versions (transactions), whose tombstones can safely be purged. `TombstoneGc` passes in each
 * member's report of the versions that it holds from every writer (origin). A round ends when every replica has
 * reported.
 *
 * It is not enough that all members hold a deletion. A member may have written the row before it received the deletion,
 * and that older write could bring the row back at a member that has already purged the tombstone. Causal stability
 * therefore takes two rounds:
 *
 *   round 1: note the versions that all members hold (the candidate), and those that any member holds
 *   round 2: once all members hold everything that any held in round 1, the candidate is stable, and the next begins
 *
 * Members report only versions that are on disk, so that a power loss cannot leave them with less than they reported.
 * Old reports stay valid, because a replica never loses versions, and a member with a new disk counts as a new replica.
 * Only the running minimum and maximum of the reports are kept, because a thousand members may report in one round.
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

/** The result of one round, which becomes stable when a later round confirms it. */
interface Candidate {
  readonly heldByAll: Heads;
  readonly heldByAny: Heads;
  readonly sinceMs: number;
  /** The number of later rounds in which some member still lacked a version of `heldByAny`. */
  failures: number;
}

/**
 * A candidate is replaced if it is still not stable after this many rounds and after `patienceMs`. It might otherwise
 * wait for ever, because the only member that held one of its versions may be permanently gone.
 */
const FAILURES_MAX = 4;

export class Stability {
  #round = new Round();
  #candidate: Candidate | undefined;
  readonly #patienceMs: number;

  /**
   * `patienceMs` is the minimum time that a candidate gets to become stable. It is needed because members of a busy
   * cluster report new versions only as often as they sync to disk.
   */
  constructor(patienceMs: number) {
    this.#patienceMs = patienceMs;
  }

  /**
   * Records that a replica, identified by its origin id, holds these versions on disk. Only its first report in a round
   * counts.
   */
  noteHeld(replica: OriginId, holdings: Holdings): void {
    this.#round.note(replica, holdings);
  }

  /** Like `noteHeld`, for a replica that holds the same versions as this member, except for the `listed` origins. */
  noteHeldExcept(replica: OriginId, listed: Holdings, mine: HeldVersions): void {
    this.#round.noteHeldExcept(replica, listed, mine);
  }

  /** Whether all the given replicas have reported in this round. */
  isRoundOver(replicas: readonly OriginId[]): boolean {
    return this.#round.hasReportsFrom(replicas);
  }

  /**
   * Ends the round if all the given replicas have reported, including those of members that are down. Returns the newly
   * stable version of each origin, or undefined if nothing has become stable.
   */
  advance(replicas: readonly OriginId[], { monotonicMs }: Pick<Now, "monotonicMs">): Heads | undefined {
    if (!this.#round.hasReportsFrom(replicas)) return undefined;
    const { heldByAll, heldByAny } = this.#round.end();
    this.#round = new Round();
    const candidate = this.#candidate;
    const isStable = candidate !== undefined && coversHeads(heldByAll, candidate.heldByAny);
    const isOverdue = candidate !== undefined && monotonicMs - candidate.sinceMs >= this.#patienceMs;
    if (candidate !== undefined && !isStable) candidate.failures++;
    // This round's result becomes the next candidate, unless the current one may still become stable.
    if (candidate === undefined || isStable || (candidate.failures >= FAILURES_MAX && isOverdue)) {
      this.#candidate = { heldByAll, heldByAny, sinceMs: monotonicMs, failures: 0 };
    }
    return isStable ? candidate.heldByAll : undefined;
  }
}

/** Accumulates one round's reports. For each origin, it keeps the lowest gap-free version and the highest version. */
class Round {
  readonly heldByAll = new Map<OriginId, number>();
  readonly heldByAny = new Map<OriginId, number>();
  readonly #reported = new Set<OriginId>();
  /** The previous report. In an idle cluster, every report is the same object, so repeats can be skipped. */
  #last: Holdings | undefined;
  /** Set once a report has referred to this member's holdings. */
  #ownHoldings: HeldVersions | undefined;

  note(replica: OriginId, holdings: Holdings): void {
    if (this.#reported.has(replica)) return;
    this.#reported.add(replica);
    this.#add(holdings);
  }

  /**
   * Records a report that lists only some origins, and matches this member's holdings for the rest. Holdings only grow,
   * so this member's holdings at the first such report are a lower bound for the unlisted origins, and those at the end
   * of the round are an upper bound. Using these bounds can only delay stability, so it is safe.
   */
  noteHeldExcept(replica: OriginId, listed: Holdings, mine: HeldVersions): void {
    if (this.#reported.has(replica)) return;
    this.#reported.add(replica);
    if (this.#ownHoldings === undefined) this.#add(mine.all());
    this.#ownHoldings = mine;
    for (const [origin, holding] of listed) {
      if (holding.head > (this.heldByAny.get(origin) ?? 0)) this.heldByAny.set(origin, holding.head);
      if (gaplessHead(holding) < (this.heldByAll.get(origin) ?? 0)) this.heldByAll.set(origin, gaplessHead(holding));
    }
  }

  end(): this {
    if (this.#ownHoldings !== undefined) this.#add(this.#ownHoldings.all());
    return this;
  }

  /** Merges a complete report. The first report sets `heldByAll`, and later reports can only lower it. */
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
      const reportedHead = gaplessHead(holdings.get(origin));
      if (reportedHead < head) this.heldByAll.set(origin, reportedHead);
    }
  }

  hasReportsFrom(replicas: readonly OriginId[]): boolean {
    return (
      replicas.length > 0 &&
      this.#reported.size >= replicas.length &&
      replicas.every((replica) => this.#reported.has(replica))
    );
  }
}

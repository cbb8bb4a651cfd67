/**
 * A deleted row leaves a tombstone, so that an older write cannot bring the row back. This class finds the "stable"
 * versions (numbered transactions), whose tombstones are no longer needed. Each member reports the versions that it
 * holds from every writer (origin), and a round ends when every member has reported.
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
 */
import { coversHeads, type Heads, type HeldVersions, type Holdings, type Now, type OriginId } from "@patina/base";
import { ReportRound } from "./report-round.ts";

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
  #round = new ReportRound();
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
  recordFullReport(replica: OriginId, holdings: Holdings): void {
    this.#round.recordFullReport(replica, holdings);
  }

  /** For a replica that holds the same versions as this member (`mine`), except for the `listed` origins. */
  recordPartialReport(replica: OriginId, listed: Holdings, mine: HeldVersions): void {
    this.#round.recordPartialReport(replica, listed, mine);
  }

  /** Whether all the given replicas have reported in this round. */
  isRoundOver(replicas: readonly OriginId[]): boolean {
    return this.#round.hasReportsFrom(replicas);
  }

  /**
   * Ends the round if all the given replicas have reported, including those of members that are down. Returns the newly
   * stable version of each origin, or undefined if nothing has become stable.
   */
  tryEndRound(replicas: readonly OriginId[], { monotonicMs }: Pick<Now, "monotonicMs">): Heads | undefined {
    if (!this.#round.hasReportsFrom(replicas)) return undefined;
    const { heldByAll, heldByAny } = this.#round.end();
    this.#round = new ReportRound();
    const candidate = this.#candidate;
    const isStable = candidate !== undefined && coversHeads(heldByAll, candidate.heldByAny);
    if (candidate !== undefined && !isStable) {
      candidate.failures++;
      const isOverdue = monotonicMs - candidate.sinceMs >= this.#patienceMs;
      const mayStillBecomeStable = candidate.failures < FAILURES_MAX || !isOverdue;
      if (mayStillBecomeStable) return undefined;
    }
    // There was no candidate, or it is stable or abandoned, so this round's result becomes the next one.
    this.#candidate = { heldByAll, heldByAny, sinceMs: monotonicMs, failures: 0 };
    return isStable ? candidate.heldByAll : undefined;
  }
}

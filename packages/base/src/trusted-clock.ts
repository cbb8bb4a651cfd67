/**
 * The time that an agent believes. It is the host's wall clock while that runs evenly and agrees with the other members' clocks. After a
 * jump the agent counts on by its monotonic clock, and asks them: ops/guide/inside/replication.md#clocks.
 *
 * Every clock here is kept as its offset from the monotonic clock of this process, so that it stays the same while time passes.
 */
import type { Now } from "./now.js";

/** What another member has said about the time. */
export interface TimeWitness {
  /** Its host's wall clock. */
  readonly clockOffsetMs: number;
  /** The time that it believes; undefined unless others have confirmed that. */
  readonly trustedOffsetMs: number | undefined;
}

/**
 * `wrong`: the agent does not use its host's clock. `disputed`: it does, but members disagree and no majority decides. `unconfirmed`: the
 * clock has jumped, and nobody can be asked.
 */
export interface ClockFault {
  readonly kind: "wrong" | "disputed" | "unconfirmed";
  /** Negative if the host's clock is behind. */
  readonly aheadMs: number;
}

/** Clocks that differ by less count as equal. A change from such a clock waits at most this long at the others. */
const TOLERANCE_MS = 5000;

export class TrustedClock {
  readonly #toleranceMs: number;
  #offsetMs: number;
  #isConfirmed = false;
  /** Until the time is confirmed, stamps stay below both: the time before a jump, and the latest time that is known to have come. */
  #beforeJumpMs: number | undefined;
  #knownOffsetMs: number | undefined;
  #disputedOffsetMs: number | undefined;

  constructor(host: Now, toleranceMs = TOLERANCE_MS) {
    this.#offsetMs = offsetOf(host);
    this.#toleranceMs = toleranceMs;
  }

  get isConfirmed(): boolean {
    return this.#isConfirmed;
  }

  /** `host` has the host's own clocks. */
  read(host: Now): Now {
    const { monotonicMs } = host;
    const now = this.#agree(offsetOf(host), this.#offsetMs)
      ? host
      : { monotonicMs, wallMs: Math.floor(monotonicMs + this.#offsetMs) };
    if (this.#isConfirmed) return now;
    const ceilingMs = Math.min(
      this.#beforeJumpMs ?? Infinity,
      this.#knownOffsetMs ?? Infinity,
      this.#disputedOffsetMs ?? Infinity,
    );
    const witnessedMs = Math.floor(monotonicMs + ceilingMs);
    return now.wallMs - witnessedMs <= this.#toleranceMs ? now : { ...now, witnessedMs };
  }

  /** What this agent tells a member that asks. */
  testimony(host: Now): TimeWitness {
    return {
      clockOffsetMs: offsetOf(host),
      trustedOffsetMs: this.#isConfirmed ? offsetOf(this.read(host)) : undefined,
    };
  }

  fault(host: Now): ClockFault | undefined {
    const others = [
      ["wrong", this.#offsetMs],
      ["disputed", this.#disputedOffsetMs],
      ["unconfirmed", this.#beforeJumpMs],
    ] as const;
    for (const [kind, offsetMs] of others)
      if (offsetMs !== undefined && !this.#agree(offsetOf(host), offsetMs))
        return { kind, aheadMs: offsetOf(host) - offsetMs };
    return undefined;
  }

  /** For an agent that starts among other members: `knownMs` is the latest time that its files prove. Undefined ends that limit. */
  limitTo(knownMs: number | undefined, { monotonicMs }: Now): void {
    this.#knownOffsetMs = knownMs === undefined || this.#isConfirmed ? undefined : knownMs - monotonicMs;
  }

  /** The believed time has passed a check of the other tier. */
  confirm(): void {
    if (!this.#isConfirmed) this.#trust(this.#offsetMs);
  }

  /** Takes the answers of one round of questions, from different members. */
  hear(witnesses: readonly TimeWitness[], host: Now): void {
    if (witnesses.length === 0) return;
    const [own, theirs] = [offsetOf(host), witnesses.map(({ clockOffsetMs }) => clockOffsetMs)];
    const winner = [own, this.#offsetMs, ...theirs].find((it) => this.#hasMajority(it, [own, ...theirs]));
    if (winner !== undefined) return this.#trust(winner);
    // The clocks disagree, so the times that the agents believe decide. One witness is not enough: two clocks can be wrong alike.
    const steady = this.#beforeJumpMs ?? this.#offsetMs;
    const believed = witnesses.map(({ trustedOffsetMs, clockOffsetMs }) => trustedOffsetMs ?? clockOffsetMs);
    if (this.#hasMajority(steady, [steady, ...believed])) return this.#trust(steady);
    const trusted = witnesses.flatMap(({ trustedOffsetMs }) => trustedOffsetMs ?? []);
    if (this.#isConfirmed) this.#disputedOffsetMs = trusted.find((it) => !this.#agree(it, steady));
    else if (trusted.length > 0) this.#trust(Math.min(...trusted));
    else this.#disputedOffsetMs = Math.min(...theirs);
  }

  /** No member runs that could be asked. The host's clock may be right, as after a suspend, so only stamps stay with the former time. */
  followHost(host: Now): void {
    this.#disputedOffsetMs = undefined;
    if (this.#agree(offsetOf(host), this.#offsetMs)) return;
    this.#beforeJumpMs ??= this.#offsetMs;
    [this.#offsetMs, this.#isConfirmed] = [offsetOf(host), false];
  }

  #trust(offsetMs: number): void {
    [this.#offsetMs, this.#isConfirmed] = [offsetMs, true];
    this.#beforeJumpMs = this.#knownOffsetMs = this.#disputedOffsetMs = undefined;
  }

  #hasMajority(offsetMs: number, clocks: readonly number[]): boolean {
    return 2 * clocks.filter((it) => this.#agree(it, offsetMs)).length > clocks.length;
  }

  #agree(oneMs: number, otherMs: number): boolean {
    return Math.abs(oneMs - otherMs) <= this.#toleranceMs;
  }
}

/** The time for stamps, and for anything that is removed or forgotten by its age. */
export function witnessedMsOf({ witnessedMs, wallMs }: Now): number {
  return witnessedMs ?? wallMs;
}

function offsetOf({ wallMs, monotonicMs }: Now): number {
  return wallMs - monotonicMs;
}

/**
 * Protects an agent against a wrong clock, which would give its writes timestamps from the future.
 *
 * Normally the time that the agent uses (the "agent's time") equals the host's wall clock. Suppose that the host's
 * clock jumps from 10:00 to 11:00. The agent's time runs on from 10:00, and the agent asks the other members:
 *
 * - If they respond, `onReports` chooses the right time by vote, and that time is "confirmed".
 * - If there is nobody to ask, `followHost` accepts 11:00. Until that is confirmed, timestamps continue from 10:00.
 *
 * Every clock and time is stored as its offset from this process's monotonic clock, because an offset stays constant as
 * time passes. The jump above raises the host's offset by an hour.
 */
import { isMajority } from "./liveness.ts";
import type { Now } from "./now.ts";

/** A member's response when it is asked for the time. */
export interface ClockReport {
  /** The wall clock of the member's host. */
  readonly clockOffsetMs: number;
  /** The time that the member's agent uses. Undefined until other agents have confirmed that time. */
  readonly trustedOffsetMs: number | undefined;
}

/**
 * A problem with the host's clock:
 * - `wrong`: the agent is using a corrected time instead of the host's clock.
 * - `disputed`: the agent is using the host's clock, but other members disagree and there is no majority.
 * - `unconfirmed`: the host's clock has jumped, and there is no member to ask.
 */
export interface ClockFault {
  readonly kind: "wrong" | "disputed" | "unconfirmed";
  /** Negative if the host's clock is behind. */
  readonly aheadMs: number;
}

/**
 * Two clocks agree if they are at most this far apart. If a clock is this far ahead, peers delay its writes by at most
 * this long.
 */
const TOLERANCE_MS = 5000;
const NO_CAP = Infinity;

export class TrustedClock {
  readonly #toleranceMs: number;
  /** The agent's time. */
  #agentOffsetMs: number;
  /** Whether other agents have agreed with the agent's time. */
  #isConfirmed = false;

  /** The agent's time from before a jump of the host's clock. Set if the agent has followed the jump unconfirmed. */
  #beforeJumpOffsetMs: number | undefined;
  /** During startup, the latest time that is known to have passed, for example from the agent's files. */
  #knownOffsetMs: number | undefined;
  /** A peer's conflicting time. Set if the last vote had no majority. */
  #disputedOffsetMs: number | undefined;

  constructor(host: Now, toleranceMs = TOLERANCE_MS) {
    this.#agentOffsetMs = offsetOf(host);
    this.#toleranceMs = toleranceMs;
  }

  get isConfirmed(): boolean {
    return this.#isConfirmed;
  }

  /** Returns the agent's time, given the host's clock. */
  read(host: Now): Now {
    const { monotonicMs } = host;
    const isHostClockRight = this.#agree(offsetOf(host), this.#agentOffsetMs);
    const now = isHostClockRight ? host : { monotonicMs, wallMs: Math.floor(monotonicMs + this.#agentOffsetMs) };
    return this.#isConfirmed ? now : this.#withTimestampCap(now);
  }

  /**
   * Adds a cap for timestamps (`safeWallMs`) to an unconfirmed time, which may be in the future. The cap is the
   * earliest of the other plausible times. If the agent's time is 11:00 but a peer says 10:00, the cap is 10:00.
   */
  #withTimestampCap(now: Now): Now {
    const capOffsetMs = Math.min(
      this.#beforeJumpOffsetMs ?? NO_CAP,
      this.#knownOffsetMs ?? NO_CAP,
      this.#disputedOffsetMs ?? NO_CAP,
    );
    const safeWallMs = Math.floor(now.monotonicMs + capOffsetMs);
    const isWithinCap = now.wallMs - safeWallMs <= this.#toleranceMs;
    return isWithinCap ? now : { ...now, safeWallMs };
  }

  /** This agent's response to a member that asks for the time. */
  report(host: Now): ClockReport {
    return {
      clockOffsetMs: offsetOf(host),
      trustedOffsetMs: this.#isConfirmed ? offsetOf(this.read(host)) : undefined,
    };
  }

  /**
   * Returns the problem with the host's clock, if any, by comparing the clock with each time that may contradict it.
   */
  fault(host: Now): ClockFault | undefined {
    const referenceTimes = [
      ["wrong", this.#agentOffsetMs],
      ["disputed", this.#disputedOffsetMs],
      ["unconfirmed", this.#beforeJumpOffsetMs],
    ] as const;
    for (const [kind, offsetMs] of referenceTimes)
      if (offsetMs !== undefined && !this.#agree(offsetOf(host), offsetMs))
        return { kind, aheadMs: offsetOf(host) - offsetMs };
    return undefined;
  }

  /**
   * Caps timestamps while a starting agent waits for other members to confirm its time. `knownMs` is the latest time
   * that has provably passed, for example according to the agent's files. Undefined removes the cap.
   */
  capTimestampsAt(knownMs: number | undefined, { monotonicMs }: Now): void {
    this.#knownOffsetMs = knownMs === undefined || this.#isConfirmed ? undefined : knownMs - monotonicMs;
  }

  /** Marks the agent's time as confirmed. Call it when a router and a regional agent find that their times agree. */
  confirm(): void {
    if (!this.#isConfirmed) this.#adoptAsConfirmed(this.#agentOffsetMs);
  }

  /** Chooses the agent's time by vote. Each report must come from a different member. */
  onReports(reports: readonly ClockReport[], host: Now): void {
    if (reports.length === 0) return;
    const hostClock = offsetOf(host);
    const peerClocks = reports.map(({ clockOffsetMs }) => clockOffsetMs);

    // First vote: the hosts' clocks. If this host says 11:00 and two other hosts say 10:00, then 10:00 wins.
    const candidatesByPreference = [hostClock, this.#agentOffsetMs, ...peerClocks];
    const winner = candidatesByPreference.find((it) => this.#hasMajority(it, [hostClock, ...peerClocks]));
    if (winner !== undefined) return this.#adoptAsConfirmed(winner);

    // Second vote: the agents' times. The hosts' clocks may have jumped to 9:00, 11:00 and 12:00, while all agents
    // still say 10:00. This agent proposes its time from before any unconfirmed jump. The proposal needs a majority,
    // not just one agreeing peer, because two clocks can be wrong in the same way.
    const steadyTime = this.#beforeJumpOffsetMs ?? this.#agentOffsetMs;
    const peerTimes = reports.map(({ trustedOffsetMs, clockOffsetMs }) => trustedOffsetMs ?? clockOffsetMs);
    if (this.#hasMajority(steadyTime, [steadyTime, ...peerTimes])) return this.#adoptAsConfirmed(steadyTime);

    this.#decideWithoutMajority(reports, steadyTime);
  }

  /** Falls back on a time that was confirmed earlier, after both votes have failed. */
  #decideWithoutMajority(reports: readonly ClockReport[], steadyTime: number): void {
    const confirmedPeerTimes = reports.flatMap(({ trustedOffsetMs }) => trustedOffsetMs ?? []);
    if (this.#isConfirmed) {
      // This agent has a confirmed time, and keeps it. Record any peer's disagreement for `fault` to report.
      this.#disputedOffsetMs = confirmedPeerTimes.find((it) => !this.#agree(it, steadyTime));
    } else if (confirmedPeerTimes.length > 0) {
      // Only peers have confirmed times. Take the earliest, which is the least likely to be in the future.
      this.#adoptAsConfirmed(Math.min(...confirmedPeerTimes));
    } else {
      // Nobody has a confirmed time, so cap timestamps at the earliest peer's clock.
      const peerClocks = reports.map(({ clockOffsetMs }) => clockOffsetMs);
      this.#disputedOffsetMs = Math.min(...peerClocks);
    }
  }

  /**
   * Adopts the host's clock when there is no member to ask, because a jump may be correct, as after a suspend. After a
   * jump from 10:00 to 11:00, `read` returns 11:00, but caps timestamps at 10:00 until the new time is confirmed.
   */
  followHost(host: Now): void {
    this.#disputedOffsetMs = undefined;
    if (this.#agree(offsetOf(host), this.#agentOffsetMs)) return;
    this.#beforeJumpOffsetMs ??= this.#agentOffsetMs;
    this.#agentOffsetMs = offsetOf(host);
    this.#isConfirmed = false;
  }

  #adoptAsConfirmed(offsetMs: number): void {
    this.#agentOffsetMs = offsetMs;
    this.#isConfirmed = true;
    this.#beforeJumpOffsetMs = this.#knownOffsetMs = this.#disputedOffsetMs = undefined;
  }

  #hasMajority(offsetMs: number, clocks: readonly number[]): boolean {
    return isMajority(clocks.filter((it) => this.#agree(it, offsetMs)).length, clocks.length);
  }

  #agree(oneMs: number, otherMs: number): boolean {
    return Math.abs(oneMs - otherMs) <= this.#toleranceMs;
  }
}

/**
 * A Unix time that is not in the future even if the clock is wrong. Use it for timestamps and to delete data by age.
 */
export function safeWallMsOf({ safeWallMs, wallMs }: Now): number {
  return safeWallMs ?? wallMs;
}

function offsetOf({ wallMs, monotonicMs }: Now): number {
  return wallMs - monotonicMs;
}

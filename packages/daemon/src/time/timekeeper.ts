/**
 * Protects an agent from a wrong clock. The later timestamp wins a conflict, so a host whose clock is a day ahead could
 * write rows that beat all other writes for a day.
 *
 * 1. `open` runs a first _round_: it asks a few members for their time. From the responses, `TrustedClock` corrects the
 *    time for the whole process. The time is _confirmed_ once other agents agree with it.
 * 2. `limitTimestamps` sets an upper limit for the timestamps of writes, which applies until the time is confirmed.
 * 3. `run` repeats the round every ten minutes, and sooner while the time is uncertain.
 *
 * `hostNow()` reads the host's own clock, which may be wrong. `systemNow()` returns the corrected time.
 */
import { type AppError, type ClockFault, isUpFor, type Now, Rng, TrustedClock } from "@patina/base";
import type { DataDir } from "@patina/data-dir";
import type { MemberTls } from "@patina/security";
import { everySeconds, hostNow, newNodeId, newSeed, type Stop, systemNow, useClock } from "@patina/system";
import type { AgentDriver } from "../agent-driver.ts";
import { askTime, timeHeaderOf } from "../io/time-question.ts";
import { RoundSchedule } from "./round-schedule.ts";
import { isStartNumberAhead, resetStartNumber } from "./start-number.ts";
import { raiseLimitToStoreTime, removeLimitIfOnlyMember, setInitialLimit } from "./timestamp-limit.ts";

export interface RunningParts {
  readonly driver: AgentDriver;
  readonly dataDir: DataDir;
  /** The object store for backups, if there is one. Its clock is independent of this host's. */
  readonly objects: { now(): Promise<number> } | undefined;
  readonly onFatal: (error: AppError) => void;
}

/** The most members that are asked in one round. Including its own, an agent then compares five clocks. */
const PEERS_ASKED_MAX = 4;
/** How long a starting agent waits for members to respond. */
const START_WITHIN_MS = 1500;
const ANSWER_WITHIN_MS = 5000;

export class Timekeeper {
  readonly #clock = new TrustedClock(hostNow());
  /**
   * A random id that this agent sends along with its time. The ids let a round count each clock only once, even if an
   * agent has asked itself, or has asked one member at two addresses.
   */
  readonly #processId = newNodeId();
  readonly #rng = new Rng(newSeed());
  readonly #fallbackAddresses: readonly string[];
  readonly #releaseClock: Stop = useClock(this.#clock);
  readonly #schedule = new RoundSchedule();
  #isInRound = false;

  /** `addresses` are the gossip addresses of seeds and former members. */
  private constructor(addresses: readonly string[]) {
    this.#fallbackAddresses = [...new Set(addresses)];
  }

  static async open(addresses: readonly string[], tls: MemberTls | undefined): Promise<Timekeeper> {
    const keeper = new Timekeeper(addresses);
    await keeper.#runRound([], tls, START_WITHIN_MS);
    return keeper;
  }

  /** Returns the header value with which this agent responds when a member asks for the time. */
  readonly header = (): string => timeHeaderOf(this.#processId, this.#clock.report(hostNow()));

  /** Call this when a signed request between a region and a router has shown that both ends agree on the time. */
  confirm(): void {
    this.#clock.confirm();
  }

  /**
   * Limits timestamps to just after the latest time that has certainly passed: the database's last write, or the start
   * of the certificate's validity (`certifiedMs`). Call this before the first write.
   */
  limitTimestamps(database: AgentDriver["database"], isJoining: boolean, certifiedMs: number): void {
    setInitialLimit(this.#clock, database, isJoining, certifiedMs);
  }

  /** Starts the periodic rounds. Call it once the agent's driver is running, and stop them before the driver. */
  run(parts: RunningParts): Stop {
    this.#checkClockOnClusterEvents(parts);
    // After a long downtime, the last write is old, so the limit on timestamps lies far in the past. Raise the limit to
    // the object store's time. Errors are ignored here, because a separate health warning reports a failing store.
    raiseLimitToStoreTime(this.#clock, parts.objects).catch(() => undefined);
    return everySeconds(1, () => this.#checkClock(parts));
  }

  /** Brings the next round forward when the clock becomes suspect, or when there is a new member to ask. */
  #checkClockOnClusterEvents(parts: RunningParts): void {
    parts.driver.onEvent((event) => {
      const isMemberUp = event.kind === "member" && isUpFor("work", event.member.state);
      if (event.kind === "clock-ahead") {
        // A peer's writes seem to come from the future. This host may be a virtual machine that was suspended, and
        // whose clock stood still meanwhile. After a long suspension, this event is the only sign of that.
        this.#schedule.suspectSuspension();
        this.#checkClock(parts);
      } else if (isMemberUp) {
        this.#schedule.resetBackoff();
        this.#checkClock(parts);
      } else if (event.kind === "synced") {
        this.#schedule.noteSynced();
        this.#checkClock(parts);
      }
    });
  }

  /** Returns the text of a health warning if the clock has a fault of one of these kinds. */
  faultText(...kinds: readonly ClockFault["kind"][]): string | undefined {
    const fault = this.#clock.fault(hostNow());
    if (fault === undefined || !kinds.includes(fault.kind)) return undefined;
    const seconds = Math.abs(Math.round(fault.aheadMs / 1000));
    const direction = fault.aheadMs > 0 ? "ahead of" : "behind";
    const offsetText = `this host's clock is ${seconds} s ${direction}`;
    return {
      wrong: `${offsetText} its cluster's time, which the agent uses instead. Correct the clock`,
      disputed: `${offsetText} another member's, and no majority says which is right. Check the clocks of this cluster`,
      unconfirmed: `${offsetText} where it was before a jump, and no other agent confirms the new time. Correct the clock, or if it is right, restart the agent`,
    }[fault.kind];
  }

  close(): void {
    this.#releaseClock();
  }

  /** Stops the agent if it started with a future date. Otherwise it updates the limit, and starts any due round. */
  #checkClock(parts: RunningParts): void {
    const { driver, dataDir, onFatal } = parts;
    const host = hostNow();
    // Gossip identifies each run of an agent by its start time (its "start number"). Members reject an agent that
    // started with tomorrow's date. Correcting the time does not change the number, so the agent has to restart.
    const mustRestart = isStartNumberAhead(dataDir, systemNow().wallMs) && this.#clock.isConfirmed;
    if (mustRestart) return onFatal(resetStartNumber(dataDir));

    // A cluster's only member has no peer to confirm its time, so its timestamps would otherwise stay limited forever.
    removeLimitIfOnlyMember(this.#clock, driver, host);
    this.#startRoundIfDue(parts, host);
  }

  #startRoundIfDue({ driver }: RunningParts, host: Now): void {
    // A new fault of the clock brings the next round forward.
    this.#schedule.noteFault(this.#clock.fault(host)?.kind);
    // So does a rise of this agent's SWIM incarnation: the host has missed probes, perhaps in a short suspension.
    this.#schedule.noteIncarnation(driver.membership.self.incarnation);
    if (this.#isInRound || !this.#schedule.isDue(host.monotonicMs, this.#clock.isConfirmed)) return;
    this.#schedule.onRoundStarted();
    const liveAddresses = driver.members().flatMap(({ state, address }) => (isUpFor("work", state) ? address : []));
    this.#isInRound = true;
    void this.#runRound(liveAddresses, driver.memberTls, ANSWER_WITHIN_MS).finally(() => (this.#isInRound = false));
  }

  /** Runs one round. It asks some live members for the time or, if there are none, some seeds and former members. */
  async #runRound(liveAddresses: readonly string[], tls: MemberTls | undefined, withinMs: number): Promise<void> {
    const candidates = liveAddresses.length > 0 ? liveAddresses : this.#fallbackAddresses;
    const addresses = this.#rng.shuffle([...candidates]).slice(0, PEERS_ASKED_MAX);
    const signal = AbortSignal.timeout(withinMs);
    // Errors are ignored here, because a separate health warning reports seeds that do not respond.
    const answers = await Promise.all(
      addresses.map(async (address) => askTime(address, tls, signal).catch(() => undefined)),
    );
    const peerTimes = new Map(answers.filter((it) => it !== undefined).map((it) => [it.process, it]));
    peerTimes.delete(this.#processId);
    const host = hostNow();
    this.#schedule.onRoundFinished(host.monotonicMs, peerTimes.size);
    // Only an agent that is alone falls back to its host's clock. If live members do not respond, that very clock may
    // be the cause: with a wrong date, TLS rejects the members' certificates.
    const isAlone = peerTimes.size === 0 && liveAddresses.length === 0;
    if (isAlone) this.#clock.followHost(host);
    else this.#clock.onReports([...peerTimes.values()], host);
  }
}

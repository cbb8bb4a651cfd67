/**
 * The clocks of all nodes. Monotonic time is that of the world. Wall clocks have offsets and drifts, and may be set or stand
 * still. Each process reads its own through the production `TrustedClock`. Its questions to other nodes are modelled, and take no time.
 */
import { type Now, TrustedClock } from "@patina/base";

const EPOCH_MS = 1_790_000_000_000;
/** Shorter than in production, like all times of a simulation. */
const [TOLERANCE_MS, ASK_EVERY_MS, UNWITNESSED_MS] = [2000, 200, 5000];

interface WallClock {
  offsetMs: number;
  drift: number;
  /** Until when the clock stands still, and what it shows. */
  frozen: { readonly untilMs: number; readonly wallMs: number } | undefined;
}

export class Clocks {
  readonly #clocks: WallClock[];
  readonly #processes = new Map<number, { readonly clock: TrustedClock; askedMs: number }>();
  readonly #witnessesOf: (node: number) => readonly number[];
  /** The latest time that most clocks of one comparison have shown together. */
  #sharedUntilMs = 0;

  /** `witnessesOf` gives the running nodes that a node reaches. */
  constructor(
    offsetsMs: readonly number[],
    drifts: readonly number[],
    witnessesOf: (node: number) => readonly number[] = () => [],
  ) {
    this.#clocks = offsetsMs.map((offsetMs, i) => ({ offsetMs, drift: drifts[i] ?? 0, frozen: undefined }));
    this.#witnessesOf = witnessesOf;
  }

  /** A process starts, and knows the time at which the last one ran. */
  start(node: number, nowMs: number): void {
    const host = this.#hostNow(node, nowMs);
    const clock = new TrustedClock(host, TOLERANCE_MS);
    clock.capTimestampsAt(EPOCH_MS + (this.#processes.get(node)?.askedMs ?? 0) + UNWITNESSED_MS, host);
    this.#processes.set(node, { clock, askedMs: -Infinity });
  }

  now(node: number, nowMs: number): Now {
    const [host, process] = [this.#hostNow(node, nowMs), this.#processes.get(node)];
    if (process === undefined) return host;
    const { clock } = process;
    if (nowMs - process.askedMs >= ASK_EVERY_MS) {
      process.askedMs = nowMs;
      const others = this.#witnessesOf(node);
      if (others.length > 0) this.#noteShared([node, ...others], nowMs);
      const witnesses = others.flatMap(
        (other) => this.#processes.get(other)?.clock.report(this.#hostNow(other, nowMs)) ?? [],
      );
      if (witnesses.length === 0) clock.followHost(host);
      else clock.onReports(witnesses, host);
    }
    return clock.read(host);
  }

  isConfirmed(node: number): boolean {
    return this.#processes.get(node)?.clock.isConfirmed === true;
  }

  step(node: number, byMs: number): void {
    this.#clock(node).offsetMs += byMs;
  }

  freeze(node: number, nowMs: number, forMs: number): void {
    const clock = this.#clock(node);
    clock.frozen = { untilMs: nowMs + forMs, wallMs: this.#wallMs(clock, nowMs) };
  }

  /** How long it takes until the stamps fall due that most clocks of one comparison have confirmed. No member can tell those from right ones. */
  sharedLeadMs(nowMs: number): number {
    return Math.max(0, this.#sharedUntilMs - nowMs);
  }

  /** Corrects all clocks. A stamp from the future stays in the future. */
  heal(): void {
    for (const clock of this.#clocks) Object.assign(clock, { offsetMs: 0, drift: 0, frozen: undefined });
  }

  /** Reads only the hosts' clocks, so that a wrong belief of an agent earns no time. */
  #noteShared(nodes: readonly number[], nowMs: number): void {
    const leads = nodes.map((node) => this.#hostNow(node, nowMs).wallMs - EPOCH_MS - nowMs);
    const isShared = (ms: number): boolean =>
      2 * leads.filter((it) => Math.abs(it - ms) <= TOLERANCE_MS).length > leads.length;
    this.#sharedUntilMs = Math.max(this.#sharedUntilMs, ...leads.filter(isShared).map((ms) => nowMs + ms));
  }

  #hostNow(node: number, nowMs: number): Now {
    return { monotonicMs: nowMs, wallMs: Math.floor(this.#wallMs(this.#clock(node), nowMs)) };
  }

  #wallMs({ offsetMs, drift, frozen }: WallClock, nowMs: number): number {
    if (frozen !== undefined && frozen.untilMs > nowMs) return frozen.wallMs;
    return EPOCH_MS + offsetMs + nowMs * (1 + drift);
  }

  /** A copied machine has no planned clock, and a correct one. */
  #clock(node: number): WallClock {
    return (this.#clocks[node] ??= { offsetMs: 0, drift: 0, frozen: undefined });
  }
}

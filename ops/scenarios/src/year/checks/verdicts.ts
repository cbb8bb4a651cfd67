/** Collects the promises that a year has seen broken, and the allowances that a present fault gives. */
import { monotonicMs } from "@patina/system";
import type { Host, Machine, Subject } from "@patina/testkit";
import { DELAYS_MS } from "../delays.ts";

export type Check =
  | "rows"
  | "endpoints"
  | "ages"
  | "bystanders"
  | "traffic"
  | "credentials"
  | "status"
  | "hurt-apps"
  | "operations";

export interface WrongEndpoint {
  /** The host that was asked. */
  readonly at: Host;
  readonly through: Subject["interface"];
  readonly kind: "dead" | "missing";
  readonly machine: Machine;
  /** Whether the answer itself says that it lacks the machine's region. */
  readonly isAdmitted: boolean;
  /** When the machine last started or ended, by `monotonicMs`. */
  readonly changedMs: number;
}

/** The wrong answers that the guide expects during a fault. */
export interface Allowance {
  /** These may be wrong, but only in an answer whose age admits it. */
  readonly endpoints?: (wrong: WrongEndpoint) => boolean;
  /** These may be wrong at any age, since no change is under way: a guess hides the machine, or a loss has taken its row. */
  readonly ageless?: (wrong: WrongEndpoint) => boolean;
  /** A worker that its region removes automatically. It looks like one that was scaled away, so `status` need not fail for it. */
  readonly removed?: Host;
  /** Whether only the lack of progress shows the fault, so that `status` needs longer. */
  readonly isNoticedLate?: boolean;
  /** Machines that an operator drains. An answer without them is right, so `status` need not fail. */
  readonly drained?: readonly Machine[];
  /** Whether this host may not have heard of a revocation at that time yet. */
  readonly revocations?: (at: Host, revokedMs: number) => boolean;
  /** Whether requests through the proxy may fail. */
  readonly requests?: boolean;
  /** A region that has lost most of its hosts, so that the next one gets a part of its traffic. */
  readonly spills?: string;
}

export type Excuse = (allowance: Allowance, wrong: WrongEndpoint) => boolean;

export const excusesAge: Excuse = ({ ageless }, wrong) => ageless?.(wrong) === true;

export const excusesEndpoint: Excuse = (allowance, wrong) =>
  allowance.endpoints?.(wrong) === true || excusesAge(allowance, wrong);

/** A question whose answers have all been wrong from the first time to the last. */
export interface Wrong {
  readonly question: string;
  readonly firstMs: number;
  lastMs: number;
  /** The machines that the last answer got wrong. */
  machines: readonly string[];
}

/** Further ones of a check are only counted. */
const BREAKS_KEPT_MAX = 8;
const BREAKS_SAID_MAX = 40;

export class Verdicts {
  readonly #breaks = new Map<Check, Set<string>>();
  /** With the time at which each ends. */
  readonly #allowances = new Map<Allowance, number>();
  /** By region that the routers may have lost, when it must have its traffic back. */
  readonly #returnsMs = new Map<string, number>();
  /** By the name of a host, when the last accident there ended. */
  readonly #hitUntilMs = new Map<string, number>();
  readonly #wrong = new Map<string, Wrong>();
  readonly #say: (line: string) => void;

  constructor(say: (line: string) => void) {
    this.#say = say;
  }

  fail(check: Check, what: string): void {
    const all = this.#breaks.get(check) ?? new Set<string>();
    if (!all.has(what) && all.size < BREAKS_SAID_MAX) this.#say(`BROKEN ${check}: ${what.split("\n")[0]}`);
    this.#breaks.set(check, all.add(what));
  }

  get breaks(): string[] {
    return [...this.#breaks].flatMap(([check, all]) => {
      const kept = [...all].slice(0, BREAKS_KEPT_MAX);
      if (all.size > kept.length) kept.push(`and ${all.size - kept.length} more`);
      return kept.map((what) => `${check}: ${what}`);
    });
  }

  /** Returns the function that ends the allowance, after a delay. */
  allow(allowance: Allowance): (afterMs: number) => void {
    this.#allowances.set(allowance, Infinity);
    return (afterMs) => this.#allowances.set(allowance, monotonicMs() + afterMs);
  }

  allowancesAt(askedMs: number): Allowance[] {
    return [...this.#allowances].flatMap(([allowance, endMs]) => (askedMs <= endMs ? [allowance] : []));
  }

  /** All answers are right again, so the next episode inherits no excuse. */
  endAllowances(): void {
    const nowMs = monotonicMs();
    for (const [allowance, endMs] of this.#allowances) this.#allowances.set(allowance, Math.min(endMs, nowMs));
  }

  /**
   * Notes that the routers hear no agent of this region, until the returned function is called. If they may have lost the region, it
   * ranks last for a minute. That is no allowance, since allowances end with their episode.
   */
  silence(region: string): () => void {
    const lostMs = monotonicMs() + DELAYS_MS.loss;
    return () => {
      if (monotonicMs() > lostMs) this.#returnsMs.set(region, monotonicMs() + DELAYS_MS.return);
    };
  }

  /**
   * Notes an accident at this host, until the returned function is called. If it follows another one closely, the host may count as
   * flapping, and its machines may stay out of the lists until it has been steady again.
   */
  hit(name: string): () => void {
    const isRepeated = monotonicMs() < (this.#hitUntilMs.get(name) ?? -Infinity) + DELAYS_MS.steady;
    this.#hitUntilMs.set(name, Infinity);
    const ageless = ({ kind, machine }: WrongEndpoint): boolean => kind === "missing" && machine.worker.name === name;
    const endAllowance = isRepeated ? this.allow({ ageless }) : undefined;
    return () => {
      this.#hitUntilMs.set(name, monotonicMs());
      endAllowance?.(DELAYS_MS.steady);
    };
  }

  hasAccidentEndedBetween(fromMs: number, toMs: number): boolean {
    return [...this.#hitUntilMs.values()].some((endedMs) => endedMs >= fromMs && endedMs <= toMs);
  }

  /** Whether the next region may get traffic although this one has healthy machines. */
  mayYield(region: string, askedMs: number): boolean {
    const isReturning = askedMs < (this.#returnsMs.get(region) ?? -Infinity);
    return isReturning || this.allowancesAt(askedMs).some(({ spills }) => spills === region);
  }

  /** Notes the latest answer to a question, allowed or not: `status` must notice both. */
  note(question: string, isWrong: boolean, askedMs: number, machines: readonly string[] = []): void {
    if (!isWrong) return void this.#wrong.delete(question);
    const wrong = this.#wrong.get(question) ?? { question, firstMs: askedMs, lastMs: askedMs, machines };
    wrong.lastMs = askedMs;
    wrong.machines = machines;
    this.#wrong.set(question, wrong);
  }

  get wrong(): Readonly<Wrong>[] {
    return [...this.#wrong.values()];
  }
}

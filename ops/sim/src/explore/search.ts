/**
 * Tries every history of a scope, the shortest first. After each step, a copy of the world heals completely and must then pass
 * all checks. Equal states are explored once.
 */
import { messageOf } from "@patina/base";
import { kindOf } from "./check.ts";

/** A world with the steps that are possible in it. */
export interface Explorable<W> {
  readonly begin: () => W;
  readonly choicesOf: (world: W) => readonly string[];
  readonly copyOf: (world: W) => W;
  /** Throws if the step breaks a rule. */
  readonly takeStep: (world: W, step: string) => void;
  /**
   * Equal for worlds that will behave in the same way. `isSpent` includes how often each step was taken. That limits further
   * steps, but not the outcome after healing.
   */
  readonly fingerprintOf: (world: W, isSpent: boolean) => string;
  /** Ends every fault. */
  readonly heal: (world: W) => void;
  /** Lets a healed world come to rest, and returns its problems. */
  readonly settle: (world: W) => readonly string[];
  /** Rare events that have happened in this world. */
  readonly reachedBy: (world: W) => Iterable<string>;
}

export interface Finding {
  readonly kind: string;
  readonly history: readonly string[];
  readonly problems: readonly string[];
  times: number;
}

export interface Explored {
  /** True if every history within the limits was tried. */
  readonly isWhole: boolean;
  readonly states: number;
  /** The number of steps in the longest history. */
  readonly depth: number;
  readonly findings: readonly Finding[];
  /**
   * By event, the number of states in which it happened. A scope that never forgets a deletion proves nothing about forgetting.
   */
  readonly reached: ReadonlyMap<string, number>;
}

interface Leaf<W> {
  readonly world: W;
  readonly history: readonly string[];
}

export interface SearchOptions {
  readonly isOver: () => boolean;
  readonly onDepth?: (depth: number, states: number, leaves: number) => void;
  readonly onFinding?: (finding: Finding) => void;
}

export function explore<W>(explorable: Explorable<W>, options: SearchOptions): Explored {
  return new Search(explorable, options).run();
}

class Search<W> {
  readonly #explorable: Explorable<W>;
  readonly #options: SearchOptions;
  readonly #seen = new Set<string>();
  /** By state, whether it passes the checks after healing. */
  readonly #judged = new Map<string, boolean>();
  readonly #findings = new Map<string, Finding>();
  readonly #reached = new Map<string, number>();

  constructor(explorable: Explorable<W>, options: SearchOptions) {
    this.#explorable = explorable;
    this.#options = options;
  }

  run(): Explored {
    let leaves: Leaf<W>[] = [{ world: this.#explorable.begin(), history: [] }];
    let depth = 0;
    while (leaves.length > 0 && !this.#options.isOver()) {
      depth++;
      leaves = this.#deeper(leaves);
      this.#options.onDepth?.(depth, this.#seen.size, leaves.length);
    }
    const isWhole = leaves.length === 0 && !this.#options.isOver();
    const findings = [...this.#findings.values()];
    return { isWhole, states: this.#seen.size, depth, findings, reached: this.#reached };
  }

  #deeper(leaves: Leaf<W>[]): Leaf<W>[] {
    const { choicesOf, copyOf, takeStep, fingerprintOf } = this.#explorable;
    const next: Leaf<W>[] = [];
    for (let leaf = leaves.shift(); leaf !== undefined; leaf = leaves.shift()) {
      for (const step of choicesOf(leaf.world)) {
        if (this.#options.isOver()) return next;
        const world = copyOf(leaf.world);
        const history = [...leaf.history, step];
        try {
          takeStep(world, step);
          const state = fingerprintOf(world, true);
          if (this.#seen.has(state)) continue;
          this.#seen.add(state);
        } catch (thrown) {
          this.#find([`thrown: ${messageOf(thrown)}`], history);
          continue;
        }
        this.#noteReached(world);
        if (this.#endsWell(world, history)) next.push({ world, history });
      }
    }
    return next;
  }

  #endsWell(world: W, history: readonly string[]): boolean {
    const { copyOf, fingerprintOf, heal, settle } = this.#explorable;
    const state = fingerprintOf(world, false);
    const known = this.#judged.get(state);
    if (known !== undefined) return known;
    const end = copyOf(world);
    let healed: string | undefined;
    let problems: readonly string[];
    try {
      heal(end);
      healed = fingerprintOf(end, false);
      const same = this.#judged.get(healed);
      if (same !== undefined) {
        this.#judged.set(state, same);
        return same;
      }
      problems = settle(end);
    } catch (thrown) {
      problems = [`thrown: ${messageOf(thrown)}`];
    }
    if (problems.length > 0) this.#find(problems, history);
    const isWell = problems.length === 0;
    if (healed !== undefined) this.#judged.set(healed, isWell);
    this.#judged.set(state, isWell);
    return isWell;
  }

  #find(problems: readonly string[], history: readonly string[]): void {
    const kind = kindOf(problems);
    const known = this.#findings.get(kind);
    if (known !== undefined) {
      known.times++;
      return;
    }
    const finding = { kind, history, problems, times: 1 };
    this.#findings.set(kind, finding);
    this.#options.onFinding?.(finding);
  }

  #noteReached(world: W): void {
    for (const what of new Set(this.#explorable.reachedBy(world))) {
      this.#reached.set(what, (this.#reached.get(what) ?? 0) + 1);
    }
  }
}

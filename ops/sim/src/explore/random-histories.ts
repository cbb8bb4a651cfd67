/**
 * Plays long random histories on the production store, for scopes with too many choices to try them all. A history that ends
 * with a problem is reduced to the steps that it needs.
 */
import { must, Rng } from "@patina/base";
import { beginExploring } from "./controlled-chance.ts";
import { kindOf, problemsOf } from "./check.ts";
import { choicesOf, type Scope } from "./choices.ts";
import { ExploredFileStore, DiskFolders } from "./explored-file-store.ts";
import { ExploredModelStore } from "./explored-store.ts";
import type { Finding } from "./search.ts";
import { settle, takeStep } from "./steps.ts";
import { World } from "./world.ts";

const STEPS_MAX = 30;
/** The most steps removed at once while a history is reduced. */
const CUT_MAX = 4;

export interface RandomHistoriesOptions {
  /** The store in memory is several times faster than SQLite. */
  readonly isInMemory: boolean;
  readonly seed: number;
  readonly isOver: (played: number) => boolean;
  readonly onFinding: (finding: Finding) => void;
}

type Played = Scope & Pick<RandomHistoriesOptions, "isInMemory">;

/** Returns the number of histories played. */
export function playRandomHistories(
  given: Scope,
  { isInMemory, seed, isOver, onFinding }: RandomHistoriesOptions,
): number {
  const scope = { ...given, isInMemory };
  beginExploring(scope.gossip);
  const found = new Set<string>();
  let played = 0;
  for (const rng = new Rng(seed); !isOver(played); played++) {
    const history: string[] = [];
    const problems = playScope(scope, (world) => {
      if (history.length >= STEPS_MAX) return undefined;
      const step = drawStep(choicesOf(world, scope), rng);
      if (step !== undefined) history.push(step);
      return step;
    });
    const kind = kindOf(problems ?? []);
    if (problems === undefined || problems.length === 0 || found.has(kind)) continue;
    found.add(kind);
    onFinding({ ...shorten(scope, history, problems), kind, times: 1 });
  }
  return played;
}

/** Draws a kind of step first, then one step of it. Otherwise kinds with many variants would dominate. */
function drawStep(choices: readonly string[], rng: Rng): string | undefined {
  const wordOf = (step: string): string => step.split(" ")[0] ?? "";
  const word = rng.pick([...new Set(choices.map(wordOf))]);
  return rng.pick(choices.filter((step) => wordOf(step) === word));
}

function shorten(
  scope: Played,
  history: readonly string[],
  problems: readonly string[],
): Pick<Finding, "history" | "problems"> {
  const kind = kindOf(problems).split(";")[0];
  for (let size = Math.min(CUT_MAX, history.length - 1); size > 0; size--) {
    for (let at = history.length - size; at >= 0; at--) {
      const less = history.toSpliced(at, size);
      const rest = [...less];
      const found = playScope(scope, (world) => {
        const step = rest.shift();
        return step === undefined || choicesOf(world, scope).includes(step) ? step : IMPOSSIBLE;
      });
      if (found !== undefined && kindOf(found).split(";")[0] === kind) return shorten(scope, less, found);
    }
  }
  return { history, problems };
}

const IMPOSSIBLE = "impossible";

/** Plays the drawn steps. Returns the problems, or undefined if a step was impossible. */
function playScope(scope: Played, draw: (world: World) => string | undefined): readonly string[] | undefined {
  const folders = new DiskFolders();
  const world = new World(scope, (options) =>
    scope.isInMemory ? new ExploredModelStore(options) : new ExploredFileStore(folders, options),
  );
  try {
    settle(world);
    for (const step of scope.begin ?? []) takeStep(world, step);
    Object.assign(world, { used: {}, events: [], aheadMs: scope.aheadMs ?? [], isAtomic: scope.isAtomic ?? false });
    for (let step = draw(world); step !== undefined; step = draw(world)) {
      if (step === IMPOSSIBLE) return undefined;
      takeStep(world, step);
    }
    settle(world);
    return problemsOf(world);
  } catch (thrown) {
    return [`thrown: ${must(thrown instanceof Error ? thrown.message : undefined, "an error")}`];
  } finally {
    for (const { database } of world.nodes) database?.close();
    folders.remove();
  }
}

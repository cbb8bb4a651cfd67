/** Plays one history on the production store, step by step. */
import { heldBy, problemsOf, rowsOf } from "./check.ts";
import { beginExploring, endExploring } from "./controlled-chance.ts";
import { ExploredFileStore, DiskFolders } from "./explored-file-store.ts";
import { PASSES_MAX, settle, takeStep } from "./steps.ts";
import type { Scope } from "./choices.ts";
import { isScope, SCOPES } from "./scopes.ts";
import { World } from "./world.ts";

const MEMBERS_MAX = 4;

/** Returns the problems after everything has healed. Throws the error of a failed step. */
function play(
  scope: Omit<Scope, "about" | "limits">,
  steps: readonly string[],
  onStep: (step: string, world: World) => void,
): string[] {
  const folders = new DiskFolders();
  const world = new World(scope, (options) => new ExploredFileStore(folders, options));
  try {
    settle(world);
    for (const step of scope.begin ?? []) takeStep(world, step);
    Object.assign(world, { aheadMs: scope.aheadMs ?? [], isAtomic: scope.isAtomic ?? false });
    onStep("start", world);
    for (const step of steps) {
      takeStep(world, step);
      onStep(step, world);
    }
    const passes = settle(world);
    onStep("healed", world);
    return [...problemsOf(world), ...(passes >= PASSES_MAX ? ["never quiet"] : [])];
  } finally {
    for (const { database } of world.nodes) database?.close();
    folders.remove();
    endExploring();
  }
}

export interface Replayed {
  readonly problems: readonly string[];
  /** The rows and versions of each member after each step. */
  readonly lines: readonly string[];
}

/**
 * Plays a history such as `3 | write 0 a · settle · …`: the number of members or a scope, then the steps. `gossip` changes limits of
 * gossip. Throws `RangeError` for an invalid history.
 */
export function replay(text: string, gossip: Readonly<Record<string, number>> = {}): Replayed {
  const [count = "", history = ""] = text.split("|").map((part) => part.trim());
  const scope: Omit<Scope, "about" | "limits"> = isScope(count)
    ? SCOPES[count]
    : { members: Number(count), spare: history.match(/join/g)?.length ?? 0, gossip };
  const { members } = scope;
  if (!Number.isInteger(members) || members < 2 || members > MEMBERS_MAX || history === "") {
    throw new RangeError(`a history is "MEMBERS | step · step · …", with 2 to ${MEMBERS_MAX} members; found "${text}"`);
  }
  beginExploring(scope.gossip);
  const lines: string[] = [];
  const steps = history.split("·").map((part) => part.trim());
  const problems = play(scope, steps, (step, world) => {
    const shown = world.nodes.map(({ i, database }) =>
      database === undefined
        ? `${i} down`
        : `${i}[${rowsOf(database)}] ${heldBy(database)}${database.isComplete ? "" : " incomplete"}`,
    );
    lines.push(`${step.padEnd(18)} ${shown.join("   ")}  ${[...new Set(world.events)].join(" ")}`.trimEnd());
    world.events = world.events.filter((it) => /divergence|restituted|reissued/.test(it));
  });
  return { problems, lines };
}

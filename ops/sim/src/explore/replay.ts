/** Plays one history on the production store, step by step. */
import { heldBy, problemsOf, rowsOf } from "./check.js";
import { beginExploring, endExploring } from "./controlled-chance.js";
import { ExploredFileStore, DiskFolders } from "./explored-file-store.js";
import { PASSES_MAX, settle, takeStep } from "./steps.js";
import { World } from "./world.js";

const MEMBERS_MAX = 4;

/** Returns the problems after everything has healed. Throws the error of a failed step. */
function play(members: number, steps: readonly string[], onStep: (step: string, world: World) => void): string[] {
  const folders = new DiskFolders();
  const world = new World(members, (options) => new ExploredFileStore(folders, options));
  try {
    settle(world);
    onStep("start", world);
    for (const step of steps) {
      takeStep(world, step);
      onStep(step, world);
    }
    const passes = settle(world);
    onStep("healed", world);
    return [...problemsOf(world), ...(passes >= PASSES_MAX ? ["never quiet"] : [])];
  } finally {
    for (const { store } of world.nodes) store?.close();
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
 * Plays a history such as `3 | write 0 a · settle · …`: the number of members, then the steps. `gossip` changes limits of
 * gossip. Throws `RangeError` for an invalid history.
 */
export function replay(text: string, gossip: Readonly<Record<string, number>> = {}): Replayed {
  const [count = "", history = ""] = text.split("|").map((part) => part.trim());
  const members = Number(count);
  if (!Number.isInteger(members) || members < 2 || members > MEMBERS_MAX || history === "") {
    throw new RangeError(`a history is "MEMBERS | step · step · …", with 2 to ${MEMBERS_MAX} members; found "${text}"`);
  }
  beginExploring(gossip);
  const lines: string[] = [];
  const steps = history.split("·").map((part) => part.trim());
  const problems = play(members, steps, (step, world) => {
    const shown = world.nodes.map(({ i, store }) =>
      store === undefined
        ? `${i} down`
        : `${i}[${rowsOf(store)}] ${heldBy(store)}${store.isComplete ? "" : " incomplete"}`,
    );
    lines.push(`${step.padEnd(18)} ${shown.join("   ")}  ${[...new Set(world.events)].join(" ")}`.trimEnd());
    world.events = world.events.filter((it) => it.endsWith("divergence"));
  });
  return { problems, lines };
}

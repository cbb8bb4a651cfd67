/** One cluster of real agents as the search explores it, with the stores in memory. */
import { problemsOf } from "./check.ts";
import { choicesOf, type Scope } from "./choices.ts";
import { beginExploring } from "./controlled-chance.ts";
import { ExploredModelStore } from "./explored-store.ts";
import type { Explorable } from "./search.ts";
import { copyNode, copyOf, fingerprintOf } from "./state.ts";
import { heal, PASSES_MAX, settle, takeStep } from "./steps.ts";
import { World } from "./world.ts";

export function exploredCluster(scope: Scope): Explorable<World> {
  return {
    begin: () => begin(scope),
    choicesOf: (world) => choicesOf(world, scope),
    copyOf,
    takeStep,
    fingerprintOf,
    heal,
    settle: (world) => {
      const passes = settle(world);
      return [...problemsOf(world), ...(passes >= PASSES_MAX ? ["never quiet"] : [])];
    },
    reachedBy,
  };
}

function begin({ members, spare = 0, begin: steps = [], aheadMs = [], isAtomic = false, gossip }: Scope): World {
  beginExploring(gossip);
  const world = new World({ members, spare }, (options) => new ExploredModelStore(options), copyNode);
  settle(world);
  for (const step of steps) takeStep(world, step);
  return Object.assign(world, { used: {}, events: [], aheadMs, isAtomic });
}

function* reachedBy({ events, nodes, acknowledged }: World): Generator<string, void, undefined> {
  for (const event of events) yield event.slice(event.indexOf(":") + 1);
  for (const { database } of nodes) {
    if (database === undefined) continue;
    if (database.deletions.latestPurgedVersions().size > 0) yield "a deletion was forgotten";
    if (!database.isComplete) yield "rows depended on versions that were missing";
  }
  if (acknowledged.some(({ isLossAllowed }) => isLossAllowed)) {
    yield "a write was lost with a disk";
  }
}

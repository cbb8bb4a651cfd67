/** Regions, publishers and the index as the search explores them, and single histories for tests and `--replay`. */
import { testPublisherConfig } from "@patina/publisher";
import { defaultAdmissionConfig } from "@patina/router";
import { deepCopy } from "../deep-copy.ts";
import type { Explorable } from "../search.ts";
import { choicesOf, type TierScope } from "./choices.ts";
import { disagreements } from "./rules.ts";
import { fingerprintOf } from "./state-text.ts";
import { heal, settle, takeStep } from "./steps.ts";
import { TwoTiers } from "./two-tiers.ts";

/** Before the first step, every agent and publisher has started, and the index agrees with the regions. */
const START_MS = 10_000;

export function exploredTiers(scope: TierScope): Explorable<TwoTiers> {
  return {
    begin: () => begin(scope),
    choicesOf: (world) => choicesOf(world, scope),
    copyOf: (world) => deepCopy(world, { isShared }),
    takeStep: (world, step) => takeStep(world, step, scope),
    fingerprintOf,
    heal: (world) => heal(world, scope.isLostForGood === true),
    settle,
    reachedBy: ({ reached }) => reached,
  };
}

function begin({ regions = 1, agents, begin: steps }: TierScope): TwoTiers {
  const world = new TwoTiers(regions, agents);
  world.pass(START_MS);
  for (const step of steps) takeStep(world, step);
  world.used = {};
  world.reached.clear();
  return world;
}

function isShared(value: object): boolean {
  return (
    value === testPublisherConfig ||
    value === testPublisherConfig.summary ||
    value === defaultAdmissionConfig ||
    Object.isFrozen(value)
  );
}

export interface ReplayedTiers {
  readonly problems: readonly string[];
  /** After each step, the publishing agents, the index by global agent, and its differences to the regions. */
  readonly lines: readonly string[];
}

/** Plays the steps after those that begin the scope. */
export function replayTiers(scope: TierScope, steps: readonly string[]): ReplayedTiers {
  const world = begin(scope);
  const lines: string[] = [];
  const note = (step: string): void => {
    const publishing = world.agents.flatMap(({ publisher }, i) => (publisher?.isPublishing === true ? [i] : []));
    const rows = world.cores.map(({ index, table }) => {
      const shown = table
        .placements()
        .map(({ app, class: cls, epoch }) => `${String(app)} ${String(cls)}/${String(epoch)}`);
      return `${index}[${shown.join(", ")}]`;
    });
    const wrong = disagreements(world).join("; ");
    lines.push(`${step.padEnd(18)} by ${publishing.join()}: ${rows.join(" ")}  ${wrong}`.trimEnd());
  };
  note("begin");
  for (const step of steps) {
    takeStep(world, step, scope);
    note(step);
  }
  heal(world, scope.isLostForGood === true);
  const problems = settle(world);
  note("healed");
  return { problems, lines };
}

/** Moves between regions as the search sees them, and the rules that hold in every state. */
import { createHash } from "node:crypto";
import { locateMachines } from "@patina/endpoints";
import { MOVE_COPY_FOR_MS, MOVE_INDEXED_AFTER_MS } from "@patina/moves";
import type { Explorable } from "../search.ts";
import type { MoveScope } from "./scopes.ts";
import { choicesOf, create, move, pass, sendLate, settle, takeStep } from "./steps.ts";
import { type Answer, MoveWorld, REGIONS } from "./world.ts";

export function exploredMoves(scope: MoveScope): Explorable<MoveWorld> {
  return {
    begin,
    choicesOf: (world) => choicesOf(world, scope),
    copyOf: (world) => world.copy(),
    takeStep,
    fingerprintOf,
    heal: () => undefined,
    settle: problemsOf,
    reachedBy: ({ reached }) => reached,
  };
}

/** Returns the problems of the first state that has any. */
export function replayMoves(steps: readonly string[]): { lines: string[]; problems: readonly string[] } {
  const [world, lines] = [begin(), [] as string[]];
  for (const step of steps) {
    takeStep(world, step);
    lines.push(step, ...REGIONS.map((region) => `  ${region} ${JSON.stringify(world.table(region))}`));
    const problems = problemsOf(world.copy());
    if (problems.length > 0) return { lines, problems };
  }
  return { lines, problems: [] };
}

function begin(): MoveWorld {
  const world = new MoveWorld();
  create(world, "iad", "web");
  return world;
}

function fingerprintOf(world: MoveWorld, isSpent: boolean): string {
  world.fingerprint ??= createHash("sha1").update(textOf(world)).digest("base64");
  return isSpent ? `${world.fingerprint} ${Object.entries(world.spent).map(String).sort().join()}` : world.fingerprint;
}

/** Times count by their order and by the skips since. */
function textOf(world: MoveWorld): string {
  const { tables, machines, past, late, checkpoint, isUnsettled, nowMs } = world;
  const isLateSeen = late && late.seen === world.table(late.step.region).kept;
  const text = JSON.stringify([
    tables,
    machines,
    REGIONS.map((it) => past[it]),
    late?.step,
    isLateSeen,
    checkpoint,
    isUnsettled,
  ]);
  const times = [...new Set(text.match(/\d{13}/g))].sort();
  return text.replace(/\d{13}/g, (ms) => `${times.indexOf(ms)}/${Math.floor((nowMs - Number(ms)) / MOVE_COPY_FOR_MS)}`);
}

function problemsOf(world: MoveWorld): string[] {
  sendLate(world);
  const left = settle(world);
  // The answers from before the settling are among these, unless a rollback had made them wrong.
  const early = world.isUnsettled ? [] : readerProblems(world, "with old answers", "past");
  if (early.length > 0) return early;
  if (left !== undefined) {
    const isExplained = world.isUnsettled || world.machines.some(({ fate }) => fate === "unsure");
    return isExplained ? [] : [`a move stays open without a cause: ${left.kind}`];
  }
  pass(world, MOVE_INDEXED_AFTER_MS);
  const problems = [...readerProblems(world, "at rest", "index"), ...rowProblems(world)];
  return problems.length > 0 ? problems : reuseProblems(world);
}

/** Readers combine any answers of the regions. With `index`, they ask only the regions that have a machine of the app. */
function readerProblems(world: MoveWorld, when: string, asked: "past" | "index"): string[] {
  const problems = new Set<string>();
  for (const app of new Set(world.machines.map((it) => it.app))) {
    let readers: Answer[][] = [[]];
    for (const region of REGIONS) {
      const tables = [...(world.past[region] ?? []), world.table(region)];
      const answers = tables.flatMap((table) => [
        world.answerOf(region, app, table, true),
        asked === "index" && table.row?.app !== app ? undefined : world.answerOf(region, app, table, false),
      ]);
      const different = new Map(answers.map((answer) => [JSON.stringify(answer), answer]));
      readers = readers.flatMap((reader) => [...different.values()].map((answer) => [...reader, answer]));
    }
    for (const reader of readers) {
      const listed = locateMachines(reader.filter((answer) => answer !== undefined));
      const counts = (machine: number): number => listed.filter(({ row }) => row["machine"] === machine).length;
      for (const problem of countProblems(world, counts, app)) problems.add(`${when}, a reader ${problem}`);
    }
  }
  return [...problems];
}

/** A reader of one region's answer, such as a worker's Consul listener, sees that region's rows. */
function rowProblems(world: MoveWorld): string[] {
  return countProblems(world, (machine) => world.regionsWith(machine).length).map(
    (it) => `the regions' rows: it ${it}`,
  );
}

function countProblems(world: MoveWorld, countOf: (machine: number) => number, only?: string): string[] {
  return world.machines.flatMap(({ app, fate }, machine) => {
    const count = countOf(machine);
    if (app !== (only ?? app)) return [];
    if (count > 1) return [`finds a machine twice: ${machine}`];
    if (count === 0 && fate === "runs") return [`misses a machine that runs: ${machine}`];
    return count === 1 && fate === "ended" ? [`finds a machine that has ended: ${machine}`] : [];
  });
}

/** Once all machines have ended, the remedy of a refused creation works. */
function reuseProblems(world: MoveWorld): string[] {
  if (world.machines.some(({ fate }) => fate !== "ended")) return [];
  return REGIONS.flatMap((region) => {
    const trial = world.copy();
    move(trial, "web", region);
    return create(trial, region, "web") ? [] : [`an id stays refused after its machine has ended: in ${region}`];
  });
}

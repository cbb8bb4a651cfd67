/** The steps of a history of moves. `scopes.ts` describes them. */
import {
  MOVE_COPY_FOR_MS,
  MOVE_NOTES_FOR_MS,
  type MovePlan,
  type MoveStep,
  planMove,
  planSettling,
  type SettlementPlan,
} from "@patina/moves";
import type { MoveScope, MoveStepKind } from "./scopes.ts";
import { type MoveWorld, REGIONS } from "./world.ts";

const DAY_MS = 86_400_000;
const STEPS_MAX = 20;

export function choicesOf(world: MoveWorld, { apps, limits, stepsMax }: MoveScope): string[] {
  if ((world.spent["all"] ?? 0) >= stepsMax) return [];
  const known = apps.filter((app) => world.machines.some((it) => it.app === app));
  const moves = known.flatMap((app) => REGIONS.map((to) => `${app} ${to}`));
  const withRow = REGIONS.filter((region) => world.table(region).row !== undefined);
  const free = REGIONS.filter((region) => !withRow.includes(region));
  // Two machines of one app with one id cannot be told apart by anybody.
  const idle = apps.filter((app) => world.machines.every((it) => it.app !== app || it.fate === "ended"));
  const all: Record<MoveStepKind, readonly string[]> = {
    create: free.flatMap((region) => idle.map((app) => `${region} ${app}`)),
    delete: withRow,
    move: moves,
    step: moves,
    plan: moves,
    blind: moves.flatMap((move) => REGIONS.flatMap((down) => (move.endsWith(down) ? [] : `${move} ${down}`))),
    settle: [""],
    rewrite: withRow,
    wait: [""],
    week: world.isUnsettled ? [] : ["", ...REGIONS, "all"], // A rollback has to be settled within a week.
    checkpoint: REGIONS,
  };
  const limited = Object.entries(limits).flatMap(([kind, limit]) =>
    (world.spent[kind] ?? 0) < limit ? all[kind as MoveStepKind].map((rest) => `${kind} ${rest}`.trim()) : [],
  );
  return [...limited, ...(world.late ? ["late"] : []), ...(world.checkpoint ? ["rollback"] : [])];
}

/** Throws if a step of a move removes the only row of a machine that runs. */
export function takeStep(world: MoveWorld, text: string): void {
  const [kind = "", a = "", b = "", down] = text.split(" ");
  const { spent } = world;
  world.fingerprint = undefined;
  world.spent = { ...spent, all: (spent["all"] ?? 0) + 1, [kind]: (spent[kind] ?? 0) + 1 };
  if (kind === "create") create(world, a, b);
  else if (kind === "delete") end(world, a);
  else if (kind === "move" || kind === "blind") move(world, a, b, down);
  else if (kind === "step" || kind === "plan") decide(world, a, b, kind === "step");
  else if (kind === "late") sendLate(world);
  else if (kind === "settle") settle(world);
  else if (kind === "rewrite") rewrite(world, a);
  else if (kind === "wait") pass(world, MOVE_COPY_FOR_MS);
  else if (kind === "week") skipWeek(world, a);
  else if (kind === "checkpoint")
    world.checkpoint = { region: a, table: world.table(a), endedHere: [], machines: world.machines.length };
  else if (kind === "rollback") rollBack(world);
  else throw new RangeError(`there is no step "${text}"`);
}

export function create(world: MoveWorld, region: string, app: string): boolean {
  if (!world.write(region, app, world.machines.length)) {
    world.reach("a creation was refused");
    return false;
  }
  if (world.machines.length > 0) world.reach("an id was used again");
  world.machines = [...world.machines, { app, bornIn: region, fate: "runs" }];
  world.past = {};
  return true;
}

/** While a machine has two rows, or a mover is at work, deleting one row does not tell whether it has ended. */
function end(world: MoveWorld, region: string): void {
  const { row, kept } = world.table(region);
  if (row === undefined) return;
  world.put(region, { kept });
  const isSure = world.regionsWith(row.machine).length === 0 && world.late === undefined && !world.isUnsettled;
  world.setFate(row.machine, isSure ? "ended" : "unsure");
  const { checkpoint } = world;
  if (checkpoint?.region === region)
    world.checkpoint = { ...checkpoint, endedHere: [...checkpoint.endedHere, row.machine] };
}

function rewrite(world: MoveWorld, region: string): void {
  const { row } = world.table(region);
  if (row !== undefined && world.machines[row.machine]?.fate === "runs") world.write(region, row.app, row.machine);
}

function planOf(world: MoveWorld, app: string, to: string, down?: string): MovePlan {
  // Whoever moves a row that a rollback has brought back says that its machine runs.
  for (const { row } of world.isUnsettled ? Object.values(world.tables) : [])
    if (row?.app === app && world.machines[row.machine]?.fate === "ended") world.setFate(row.machine, "unsure");
  const places = REGIONS.flatMap((region) => (region === down ? [] : world.placeAt(region)));
  return planMove(places, { to, app, isWhole: down === undefined });
}

export function move(world: MoveWorld, app: string, to: string, down?: string): MovePlan {
  const plan = untilNoStep(world, () => planOf(world, app, to, down));
  world.reach(`a move was ${plan.kind}`);
  return plan;
}

function decide(world: MoveWorld, app: string, to: string, isSent: boolean): void {
  const plan = planOf(world, app, to);
  if (plan.kind !== "step") return;
  const { kept: seen } = world.table(plan.step.region);
  if (isSent) perform(world, plan.step, seen);
  else world.late = { step: plan.step, seen };
}

export function sendLate(world: MoveWorld): void {
  const { late } = world;
  world.late = undefined;
  if (late !== undefined) world.reach(`a late step was ${perform(world, late.step, late.seen) ? "taken" : "refused"}`);
}

export function settle(world: MoveWorld): SettlementPlan | undefined {
  const left = untilNoStep(world, () =>
    planSettling(
      REGIONS.map((region) => world.placeAt(region)),
      true,
    ),
  );
  if (world.isUnsettled) world.past = {};
  if (left === undefined) world.isUnsettled = false;
  else world.reach(`a move was left ${left.kind}`);
  return left;
}

function untilNoStep<Plan extends MovePlan | SettlementPlan | undefined>(world: MoveWorld, planNext: () => Plan): Plan {
  for (let steps = 0; steps < STEPS_MAX; steps++) {
    const plan = planNext();
    if (plan?.kind !== "step") return plan;
    if (!perform(world, plan.step, world.table(plan.step.region).kept)) throw new Error("a fresh step was refused");
  }
  throw new Error("the steps never end");
}

function perform(world: MoveWorld, step: MoveStep, seen: ReturnType<MoveWorld["table"]>["kept"]): boolean {
  const { row } = world.table(step.region);
  if (!world.perform(step, seen)) return false;
  if (step.note.copied !== undefined) world.reach("a row returned from its copy");
  const isLost = row !== undefined && world.regionsWith(row.machine).length === 0;
  if (isLost && world.machines[row.machine]?.fate === "runs" && !world.isUnsettled)
    throw new Error(`${step.kind} in ${step.region} removed the only row of a machine that runs`);
  return true;
}

export function pass(world: MoveWorld, ms: number): void {
  world.nowMs += ms;
  world.past = {};
  world.late = undefined; // No request takes that long.
}

/** Afterwards another machine moves through none, one or all of the regions, which then delete their expired notes. */
function skipWeek(world: MoveWorld, forgetting: string): void {
  pass(world, MOVE_NOTES_FOR_MS + DAY_MS);
  world.checkpoint = undefined; // A rollback cannot settle moves whose notes have expired, and its command says so.
  for (const region of REGIONS) if (forgetting === "all" || forgetting === region) world.forget(region);
}

/** A rollback takes back the region's own creations and deletions. Whatever else it changes has to be settled. */
function rollBack(world: MoveWorld): void {
  if (world.checkpoint === undefined) return;
  const { region, table, endedHere, machines } = world.checkpoint;
  const { row } = world.table(region);
  world.tables = { ...world.tables, [region]: table };
  const isNew = row !== undefined && row.machine >= machines && world.machines[row.machine]?.bornIn === region;
  if (isNew && world.regionsWith(row.machine).length === 0) world.setFate(row.machine, "unsure");
  for (const machine of endedHere) world.setFate(machine, "unsure");
  [world.checkpoint, world.isUnsettled, world.past] = [undefined, true, {}];
  world.reach("a region was rolled back");
}

/** Finds the moves that an interruption or a restore has left open, and ends them where no judgement is needed. */
import { AppError, messageOf, must } from "@patina/base";
import { type MoveStep, planSettling, type Settling, WORKER_COLUMN } from "@patina/endpoints";
import { systemNow } from "@patina/system";
import type { Fleet } from "./fleet-file.js";
import { mapLimited } from "./map-limited.js";
import {
  atOwner,
  atWorker,
  effectOf,
  type Found,
  type MachineKey,
  NOTES,
  openRegion,
  perform,
  placeOf,
  read,
  type Region,
  STEPS_MAX,
} from "./move-regions.js";

export interface OpenMove extends MachineKey {
  readonly problem: string;
  readonly remedy: string;
}

export interface SettledMove extends MachineKey {
  readonly effects: readonly string[];
}

export interface MovesFound {
  readonly settled: readonly SettledMove[];
  readonly open: readonly OpenMove[];
  /** Regions whose half of any move is unknown. */
  readonly unread: readonly { readonly region: string; readonly reason: string }[];
}

export interface SettleMoves {
  readonly fleet: Fleet;
  readonly mayWrite: boolean;
  /** Default: every machine that some region has a note of. */
  readonly only?: readonly MachineKey[] | undefined;
  /** A machine that has lost its row, and whose worker is down, counts as ended. */
  readonly abandons?: boolean | undefined;
}

type Doubt = Pick<OpenMove, "problem" | "remedy">;

const LOOK_EVERY_MS = 500;
const SETTLE = "Run `patina move --settle`.";

/** Regions that fail are named in the result, since a restore must work without them. */
export async function settleMoves(settle: SettleMoves): Promise<MovesFound> {
  const { fleet, only } = settle;
  const unread: { region: string; reason: string }[] = [];
  const opening = Object.keys(fleet.regions).map(async (name) => {
    try {
      const region = await openRegion(fleet, name);
      return [{ region, keys: only ?? (await notedIn(region)) }];
    } catch (thrown) {
      if (!(thrown instanceof AppError)) throw thrown;
      unread.push({ region: name, reason: messageOf(thrown) });
      return [];
    }
  });
  const opened = (await Promise.all(opening)).flat();
  const regions = opened.map(({ region }) => region);
  const keys = new Map(opened.flatMap((it) => it.keys.map((key) => [JSON.stringify([key.table, key.id]), key])));
  const [settled, open]: [SettledMove[], OpenMove[]] = [[], []];
  await mapLimited([...keys.values()], async ({ table, id }) => {
    const steps: MoveStep[] = [];
    const doubt = await settleOne({ table, id }, regions, settle, steps).catch(doubtOfError);
    if (doubt !== undefined) open.push({ table, id, ...doubt });
    else if (steps.length > 0) settled.push({ table, id, effects: steps.flatMap((step) => effectOf(step) ?? []) });
  });
  const byId = (a: MachineKey, b: MachineKey): number => (a.id < b.id ? -1 : 1);
  return { settled: settled.sort(byId), open: open.sort(byId), unread };
}

/** Without those that end by themselves within this time, such as a move that is under way. */
export async function lastingOpenMoves(fleet: Fleet, withinMs: number): Promise<MovesFound> {
  const untilMs = systemNow().monotonicMs + withinMs;
  let found = await settleMoves({ fleet, mayWrite: false });
  while (found.open.length > 0 && systemNow().monotonicMs < untilMs) {
    await new Promise((resolve) => setTimeout(resolve, LOOK_EVERY_MS));
    found = await settleMoves({ fleet, mayWrite: false, only: found.open });
  }
  return found;
}

/** Agents of the first release have no notes, and the notes of a dropped table mean nothing. */
async function notedIn({ client }: Region): Promise<MachineKey[]> {
  if ((await client.query(["SELECT 1 FROM sqlite_schema WHERE name = ?", [NOTES]])).rows.length === 0) return [];
  const { rows } = await client.query(`SELECT tbl, id FROM ${NOTES} WHERE tbl IN (SELECT name FROM sqlite_schema)`);
  return rows.map(([table, id]) => ({ table: String(table), id: String(id) }));
}

async function settleOne(
  key: MachineKey,
  given: readonly Region[],
  { fleet, mayWrite, abandons }: SettleMoves,
  taken: MoveStep[],
): Promise<Doubt | undefined> {
  const isWhole = given.length === Object.keys(fleet.regions).length;
  let regions = given;
  for (let round = 0; round < STEPS_MAX; round++) {
    const found = await Promise.all(regions.map(async (region) => read(region, key)));
    const plan = planSettling(found.map(placeOf), isWhole);
    if (plan?.kind !== "step") return plan && doubtOf(plan, key);
    const owner = await ownerFor(plan.step, key, regions, found);
    if (owner === undefined && abandons !== true) return lostDoubt(plan.step, key);
    if (!mayWrite) return { problem: problemOf(plan.step), remedy: SETTLE };
    const at = regions.findIndex(({ name }) => name === plan.step.region);
    if (owner !== undefined && owner.client.url !== regions[at]?.client.url) {
      regions = regions.with(at, owner); // A step depends on what its own agent has told.
      continue;
    }
    const step: MoveStep = owner === undefined ? { ...plan.step, kind: "stay" } : plan.step;
    if (await perform(step, key, regions, found)) taken.push(step);
  }
  return { problem: "it keeps changing", remedy: `Does another program move it? ${SETTLE}` };
}

/** The region at the agent that must take the step. Undefined if a row should return to a worker that is down. */
async function ownerFor(
  step: MoveStep,
  key: MachineKey,
  regions: readonly Region[],
  found: readonly Found[],
): Promise<Region | undefined> {
  const at = regions.findIndex(({ name }) => name === step.region);
  const region = must(regions[at], "the region of a step");
  if (step.kind !== "arrive") return atOwner(region, key);
  const worker = step.row[found[at]?.worker_column ?? WORKER_COLUMN];
  return typeof worker === "string" && worker !== "" ? atWorker(region, worker) : region;
}

function problemOf({ kind, region, note }: MoveStep): string {
  if (kind === "arrive") return `${region} has lost its row, which came from ${note.region}`;
  if (kind === "depart") return `${region} still has its old row, though it has moved to ${note.region}`;
  return `${region} has not noted the end of its move`;
}

function named({ id, table }: MachineKey): string {
  return `patina move ${id}${table === "machines" ? "" : ` --table ${table}`}`;
}

function lostDoubt(step: MoveStep, key: MachineKey): Doubt {
  return {
    problem: `${problemOf(step)}, and its worker is down`,
    remedy: `If it runs, name its worker: \`${named(key)} --to WORKER\`. If not: \`${named(key)} --settle --abandon\`.`,
  };
}

function doubtOf(plan: Exclude<Settling, { kind: "step" }>, key: MachineKey): Doubt {
  switch (plan.kind) {
    case "ambiguous":
      return {
        problem: `${plan.regions.join(" and ")} each have a machine of this id`,
        remedy: `Delete or rename the one that does not run. ${SETTLE}`,
      };
    case "occupied":
      return {
        problem: `${plan.region} has lost its row, and another app uses its id there`,
        remedy: `Delete or rename that app's machine. ${SETTLE}`,
      };
    case "orphaned":
      return {
        problem: `it was deleted in ${plan.home} during its move, and ${plan.region} still has its old row`,
        remedy: `If it runs, name its worker: \`${named(key)} --to WORKER\`. If not, delete that row. ${SETTLE}`,
      };
    case "unread":
      return { problem: "its move waits for a region that does not answer", remedy: `Start that region. ${SETTLE}` };
  }
}

function doubtOfError(thrown: unknown): Doubt {
  if (!(thrown instanceof AppError)) throw thrown;
  return { problem: messageOf(thrown), remedy: SETTLE };
}

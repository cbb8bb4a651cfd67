/**
 * Finds and settles open machine moves, for `patina move --settle`, `patina verify` and restores. A move between
 * regions takes several steps, which each region records in a move note. An interruption or a restore can leave the
 * move unfinished, or "open". Settling performs the steps that complete or cancel it. If a move needs an operator's
 * decision, it is returned with the problem and a remedy.
 */
import { AppError, messageOf, must } from "@patina/base";
import { WORKER_COLUMN } from "@patina/endpoints";
import { shellWord } from "@patina/health";
import { type MoveStep, planSettling, type Settling } from "@patina/moves";
import { systemNow } from "@patina/system";
import { isDenied } from "./find-agent.js";
import type { Fleet } from "./fleet-file.js";
import { mapLimited } from "./map-limited.js";
import { RegionConnections } from "./region-connections.js";
import {
  atOwner,
  atWorker,
  effectOf,
  type MoveState,
  isDefiniteRejection,
  type MachineKey,
  performStep,
  toMachineAt,
  readMoveState,
  type Region,
  STEPS_MAX,
} from "./move-regions.js";
import { hasTable, type NoteRead, notesIn, unfinishedIn } from "./move-screening.js";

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
  /** The regions that could not be read, so that their side of a move is unknown. */
  readonly unread: readonly { readonly region: string; readonly reason: string }[];
}

export interface SettleMoves {
  readonly fleet: Fleet;
  readonly mayWrite: boolean;
  /** The machines to check. By default, these are all machines for which some region has a move note. */
  readonly only?: readonly MachineKey[] | undefined;
  /** The table to check. By default, all tables are checked. */
  readonly table?: string | undefined;
  /** Whether to treat a machine as deleted if its row is lost and its worker is down. */
  readonly abandons?: boolean | undefined;
}

interface Run extends SettleMoves {
  readonly connections: RegionConnections;
  /** The error message for each region that could not be read. */
  readonly unread: Map<string, string>;
}

type MoveProblem = Pick<OpenMove, "problem" | "remedy">;

const POLL_EVERY_MS = 500;
const SETTLE = "Run `patina move --settle`.";

/**
 * Settles the open moves, or only reports them if `mayWrite` is false. Failing regions are listed in the result instead
 * of throwing, because a restore must work without them. Throws `table-unknown` if no region has the requested table.
 */
export async function settleMoves(settle: SettleMoves): Promise<MovesFound> {
  const run: Run = { ...settle, connections: new RegionConnections(settle.fleet), unread: new Map() };
  const notes = await readNotes(run);
  const keys = settle.only ?? (await unfinishedMoves(run, notes));
  const regionNames = [...notes.keys()];
  const settled: SettledMove[] = [];
  const open: OpenMove[] = [];
  await mapLimited(keys, async ({ table, id }) => {
    const steps: MoveStep[] = [];
    try {
      const moveProblem = await run.connections.inRegions(regionNames, async (regions) =>
        settleOne({ table, id }, regions, run, steps),
      );
      if (moveProblem !== undefined) open.push({ table, id, ...moveProblem });
      else if (steps.length > 0) settled.push({ table, id, effects: steps.flatMap((step) => effectOf(step) ?? []) });
    } catch (thrown) {
      if (!recordUnreadRegion(run, thrown)) open.push({ table, id, ...problemOfError(thrown) });
    }
  });
  const byId = (a: MachineKey, b: MachineKey): number => (a.id < b.id ? -1 : 1);
  const unread = [...run.unread].map(([region, reason]) => ({ region, reason }));
  return { settled: settled.sort(byId), open: open.sort(byId), unread };
}

/**
 * Returns the move notes of each region that responds, and adds the other regions to `unread`. With `only`, no notes
 * are needed, so each region's list is empty.
 */
async function readNotes({ fleet, only, table, connections, unread }: Run): Promise<Map<string, readonly NoteRead[]>> {
  const reading = Object.keys(fleet.regions).map(async (name) => {
    try {
      return await connections.inRegions([name], async (regions) => {
        const region = must(regions[0], "a region");
        const isKnown = table === undefined || (await hasTable(region, table));
        return [{ name, isKnown, notes: only === undefined ? await notesIn(region) : [] }];
      });
    } catch (thrown) {
      if (!(thrown instanceof AppError)) throw thrown;
      unread.set(name, messageOf(thrown));
      return [];
    }
  });
  const regionResults = (await Promise.all(reading)).flat();
  if (table !== undefined && unread.size === 0 && !regionResults.some(({ isKnown }) => isKnown))
    throw new AppError("table-unknown", `no region has a table ${table}`, {
      hint: "Correct --table, or leave it out to settle the moves of all tables.",
    });
  return new Map(
    regionResults.map(({ name, notes }) => [name, notes.filter((it) => it.table === (table ?? it.table))]),
  );
}

/**
 * Returns the machines whose moves may be open, which then have to be checked individually. A region that stops
 * responding is removed from `notes`.
 */
async function unfinishedMoves(run: Run, notes: Map<string, readonly NoteRead[]>): Promise<MachineKey[]> {
  const keys: MachineKey[] = [];
  const allNotes = [...notes.values()].flat();
  for (const table of new Set(allNotes.map((it) => it.table))) {
    const ids = [...new Set(allNotes.filter((it) => it.table === table).map(({ id }) => id))];
    const hasAllRegions = notes.size === Object.keys(run.fleet.regions).length;
    try {
      const unfinishedIds = await run.connections.inRegions([...notes.keys()], async (regions) =>
        unfinishedIn(regions, notes, { table, ids }, hasAllRegions),
      );
      keys.push(...unfinishedIds.map((id) => ({ table, id })));
    } catch (thrown) {
      if (recordUnreadRegion(run, thrown)) {
        for (const name of run.unread.keys()) notes.delete(name);
        return unfinishedMoves(run, notes);
      }
      // A region has rejected the bulk read, so every machine of this table must be checked individually.
      for (const id of ids) keys.push({ table, id });
    }
  }
  return keys;
}

/**
 * If the error means that a region failed, records the region as unread and returns true. A request that the region
 * rejected does not count.
 */
function recordUnreadRegion({ unread }: Run, thrown: unknown): boolean {
  if (!(thrown instanceof AppError)) throw thrown;
  const { asked_region: region } = thrown.details;
  if (typeof region !== "string" || isDefiniteRejection(thrown)) return false;
  unread.set(region, thrown.message);
  return true;
}

/** Returns the moves that stay open for `withinMs`, so that a move in progress is not reported. Changes nothing. */
export async function persistentOpenMoves(fleet: Fleet, withinMs: number): Promise<MovesFound> {
  const untilMs = systemNow().monotonicMs + withinMs;
  let found = await settleMoves({ fleet, mayWrite: false });
  while (found.open.length > 0 && systemNow().monotonicMs < untilMs) {
    await new Promise((resolve) => setTimeout(resolve, POLL_EVERY_MS));
    const again = await settleMoves({ fleet, mayWrite: false, only: found.open });
    // A region that was unread earlier stays listed, because this pass rechecked only the moves already known to be
    // open.
    const unread = new Map([...found.unread, ...again.unread].map((it) => [it.region, it]));
    found = { ...again, unread: [...unread.values()] };
  }
  return found;
}

/**
 * Settles one machine's move, and appends the performed steps to `taken`. Returns the problem if the move stays open.
 */
async function settleOne(
  key: MachineKey,
  initialRegions: readonly Region[],
  { fleet, mayWrite, abandons, connections }: Run,
  taken: MoveStep[],
): Promise<MoveProblem | undefined> {
  const hasAllRegions = initialRegions.length === Object.keys(fleet.regions).length;
  let regions = initialRegions;
  for (let round = 0; round < STEPS_MAX; round++) {
    const states = await Promise.all(regions.map(async (region) => readMoveState(region, key)));
    const plan = planSettling(states.map(toMachineAt), hasAllRegions);
    // No plan means that the move is settled. Any plan other than a step is a problem for the operator.
    if (plan?.kind !== "step") return plan && problemOfPlan(plan, key);
    const owner = await ownerFor(plan.step, key, regions, states, connections);
    if (owner === undefined && abandons !== true) return lostRowProblem(plan.step, key);
    if (!mayWrite) return { problem: describeMissingStep(plan.step), remedy: SETTLE };
    const at = regions.findIndex(({ name }) => name === plan.step.region);
    if (owner !== undefined && owner.client.url !== regions[at]?.client.url) {
      // Read again at the owner, because a step must be based on the state at the agent that performs it.
      regions = regions.with(at, owner);
      continue;
    }
    // Without an owner, the lost row is abandoned: `stay` writes the step's note, but does not restore the row.
    const step: MoveStep = owner === undefined ? { ...plan.step, kind: "stay" } : plan.step;
    if (await performStep(step, key, regions, states)) taken.push(step);
  }
  return { problem: "it keeps changing", remedy: `Another client may be moving it. ${SETTLE}` };
}

/**
 * Returns the region with a client for the agent that must perform the step. Returns undefined if the step would
 * restore a row to a worker that is down.
 */
async function ownerFor(
  step: MoveStep,
  key: MachineKey,
  regions: readonly Region[],
  states: readonly MoveState[],
  { failed }: RegionConnections,
): Promise<Region | undefined> {
  const at = regions.findIndex(({ name }) => name === step.region);
  const region = must(regions[at], "the region of a step");
  // Prefer the row's owner, unless its agent has already failed in this run.
  if (step.kind !== "arrive") {
    const owner = await atOwner(region, key);
    return failed.has(owner.client.url) ? region : owner;
  }
  // `arrive` restores a row, which only its own worker's agent may write. Any agent may write a row without a worker.
  const worker = step.row[states[at]?.worker_column ?? WORKER_COLUMN];
  return typeof worker === "string" && worker !== "" ? atWorker(region, worker) : region;
}

function describeMissingStep({ kind, region, note }: MoveStep): string {
  if (kind === "arrive") return `${region} has lost its row, which came from ${note.region}`;
  if (kind === "depart") return `${region} still has its old row, though it has moved to ${note.region}`;
  return `${region} has not noted the end of its move`;
}

export function moveCommandFor({ id, table }: MachineKey): string {
  return `patina move ${shellWord(id)}${table === "machines" ? "" : ` --table ${table}`}`;
}

function lostRowProblem(step: MoveStep, key: MachineKey): MoveProblem {
  return {
    problem: `${describeMissingStep(step)}, and its worker is down`,
    remedy: `If it runs, name its worker: \`${moveCommandFor(key)} --to WORKER\`. If not: \`${moveCommandFor(key)} --settle --abandon\`.`,
  };
}

function problemOfPlan(plan: Exclude<Settling, { kind: "step" }>, key: MachineKey): MoveProblem {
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
        remedy: `If it runs, name its worker: \`${moveCommandFor(key)} --to WORKER\`. If not, delete that row. ${SETTLE}`,
      };
    case "unread":
      return { problem: "its move waits for a region that does not answer", remedy: `Start that region. ${SETTLE}` };
  }
}

function problemOfError(thrown: unknown): MoveProblem {
  if (!(thrown instanceof AppError)) throw thrown;
  return { problem: thrown.message, remedy: isDenied(thrown) ? `${thrown.hint ?? ""} ${SETTLE}` : SETTLE };
}

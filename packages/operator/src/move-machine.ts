/**
 * Moves a machine's row to another worker, in the same region or another one, for `patina move` and `patina region
 * split`. Regions share no transaction, so a move between them takes several steps: the source announces it (`leave`),
 * the destination inserts the row (`arrive`), the source deletes its row (`depart`), and the move is closed. Until then
 * the move is "open", and each region records its progress in a note beside the row.
 *
 * Each step is one transaction in one region, and is chosen from the regions' current rows and notes. An interrupted
 * move therefore continues when it is run again, and two competing moves cannot both succeed.
 */
import { isUntrusted } from "@patina/api/client";
import { AppError, asAppError, must } from "@patina/base";
import { API } from "@patina/contract";
import { NO_WORKER, WORKER_COLUMN } from "@patina/endpoints";
import { shellWord } from "@patina/health";
import { isUnfinished, type MovePlan, type MoveStep, planMove } from "@patina/moves";
import { isDenied, isUnreachable } from "./find-agent.js";
import type { Fleet } from "./fleet-file.js";
import { mapLimited } from "./map-limited.js";
import {
  APP_COLUMN,
  atOwner,
  atWorker,
  effectOf,
  type MoveState,
  isDefiniteRejection,
  type MachineKey,
  openRegion,
  performStep,
  toMachineAt,
  sendStep,
  readMoveState,
  type Region,
  STEPS_MAX,
} from "./move-regions.js";
import { moveCommandFor, settleMoves } from "./open-moves.js";

export interface MoveMachine extends MachineKey {
  readonly fleet: Fleet;
  /** The worker that receives the machine. */
  readonly to: string;
  /** The worker's region, which is needed if several regions have a worker with that name. */
  readonly region?: string | undefined;
  /** The machine's app, which is needed if several apps have a machine with that id. */
  readonly app?: string | undefined;
  /** Columns that change with the move, usually the address. */
  readonly set: Readonly<Record<string, string>>;
  readonly say: (message: string) => void;
}

export interface MovedMachine {
  readonly id: string;
  readonly worker: string;
  readonly region: string;
  readonly row: Readonly<Record<string, unknown>>;
  /** If the command has cancelled a move: where the machine was going, and the worker that had it before. */
  readonly cancelled?: { readonly to: string; readonly worker: string | null };
  /** Why clients will not find the machine on its new worker. */
  readonly warnings: readonly string[];
}

/** How far a move had come when it failed. */
interface Progress {
  /** Whether the move is known to have begun, and so must be continued or settled. */
  isOpen: boolean;
  /** The step that has been sent, but not confirmed. */
  sent?: MoveStep | undefined;
}

/**
 * Concurrent moves share commits, which makes them faster. A higher limit would only keep the two agents from other
 * work.
 */
const MOVED_AT_ONCE_MAX = 16;

/**
 * Matches the id of a row that `patina register` manages, and captures the worker's name. A registrar recognises its
 * rows by that name, in both the id and the row.
 */
export const REGISTRAR_ROW_ID = /^([^/]+)\/(?:docker|file|consul)\//;

/** Throws `row-absent`, `region-unreachable`, `bad-request` for a registered row, and `version-mismatch` if another move or machine is in the way. */
export async function moveMachine(move: MoveMachine): Promise<MovedMachine> {
  return moveAmong(await openRegions(move), move);
}

/**
 * Moves many machines to one worker, some at a time. Returns the error of each machine that has not moved.
 * After a failure of an agent, no further move begins.
 */
export async function moveMachines(
  move: Omit<MoveMachine, "id">,
  ids: readonly string[],
  onMoved: (id: string) => void,
): Promise<Map<string, AppError>> {
  const regions = await openRegions(move);
  const failures = new Map<string, AppError>();
  let outage: AppError | undefined;
  const moveOne = async (id: string): Promise<void> => {
    const error = outage ?? (await moveAmong(regions, { ...move, id }).then(() => undefined, asAppError));
    if (error === undefined) return onMoved(id);
    failures.set(id, error);
    // A rejection of one machine does not stop the other moves. Denied access or an outage would affect them all.
    if (isDenied(error) || !isDefiniteRejection(error)) outage = error;
  };
  await mapLimited(ids, moveOne, MOVED_AT_ONCE_MAX);
  return failures;
}

async function moveAmong(reachableRegions: readonly Region[], move: MoveMachine): Promise<MovedMachine> {
  const target = targetOf(reachableRegions, move);
  // Use the new worker's agent in the destination, and elsewhere the agent of the machine's owner if it is up.
  const regions = await Promise.all(
    reachableRegions.map(async (it) => (it.name === target.name ? target : atOwner(it, move))),
  );
  const initialStates = await Promise.all(regions.map(async (region) => readMoveState(region, move)));
  refuseRegistered(initialStates, move);
  refuseFixedColumns(initialStates, move);
  const progress: Progress = { isOpen: false };
  const finalStates = await takeSteps(move, { regions, target, first: initialStates }, progress).catch(
    async (thrown: unknown) => {
      throw thrown instanceof AppError ? await afterFailure(thrown, move, progress) : thrown;
    },
  );
  const row = await finish(finalStates, target, move);
  const cancelled = cancelledBy(initialStates, target);
  const warnings = await warningsOf(target, move.to);
  return { id: move.id, worker: move.to, region: target.name, row, ...(cancelled && { cancelled }), warnings };
}

/** Performs steps until the machine is in the destination region, and returns each region's final state. */
async function takeSteps(
  move: MoveMachine,
  {
    regions,
    target,
    first: initialStates,
  }: { regions: readonly Region[]; target: Region; first: readonly MoveState[] },
  progress: Progress,
): Promise<readonly MoveState[]> {
  const hasAllRegions = regions.length === Object.keys(move.fleet.regions).length;
  for (let steps = 0; steps < STEPS_MAX; steps++) {
    const states =
      steps === 0 ? initialStates : await Promise.all(regions.map(async (region) => readMoveState(region, move)));
    progress.isOpen = states.some(({ note }) => note !== null && isUnfinished(note));
    const plan = planMove(states.map(toMachineAt), { to: target.name, app: move.app, isWhole: hasAllRegions });
    if (plan.kind === "done") return states;
    if (plan.kind !== "step") throw refusalOf(plan, move, hasAllRegions, states);
    // The values of `--set` are applied when the destination inserts the row.
    const step = plan.step.kind === "arrive" ? { ...plan.step, row: { ...plan.step.row, ...move.set } } : plan.step;
    if (step.kind === "leave") await assertMayWrite(target);
    progress.sent = step;
    // `performStep` returns false if the state has changed since it was read. The next round then plans again.
    const effect = (await performStep(step, move, regions, states)) ? effectOf(step) : undefined;
    progress.isOpen = true;
    progress.sent = undefined;
    if (effect !== undefined) move.say(effect);
  }
  throw new AppError("version-mismatch", `${move.id} keeps changing, so it was not moved`, {
    hint: "Another client may be moving the same machine. Try again when it has finished.",
  });
}

/**
 * Checks for write permission in the destination before the move begins, because even cancelling the move writes a note
 * there. The probe is an invalid step, which the agent rejects only after it has checked the permission.
 */
async function assertMayWrite(target: Region): Promise<void> {
  try {
    await sendStep(target, { kind: "take", id: "" });
  } catch (thrown) {
    if (!(thrown instanceof AppError) || isDenied(thrown) || !isDefiniteRejection(thrown)) throw thrown;
  }
}

/**
 * Adds the state of the move to an error's hint. If the destination rejected the row, first tries to cancel the move.
 */
async function afterFailure(error: AppError, move: MoveMachine, { isOpen, sent }: Progress): Promise<AppError> {
  const { code, message, hint, details, cause } = error;
  const mayBeApplied = sent !== undefined && !isDefiniteRejection(error);
  // An error without `asked_region` was raised here rather than by an agent, and already has a suitable hint.
  if (details["asked_region"] === undefined || !(isOpen || mayBeApplied)) return error;
  const withHint = (text: string): AppError =>
    new AppError(code, message, { cause, details, hint: `${hint ?? ""} ${text}`.trim() });
  // `copied` marks a step that restores a lost row of an earlier move, which cannot be cancelled.
  if (sent?.kind === "arrive" && sent.note.copied === undefined && !mayBeApplied) {
    const { open, unread } = await settleMoves({ fleet: move.fleet, mayWrite: true, only: [move] });
    if (open.length + unread.length === 0)
      return withHint(`The move is cancelled: ${move.id} stays in ${sent.note.region}.`);
  }
  const state = `The move of ${move.id} ${isOpen ? "is" : "may be"} open`;
  return withHint(`${state}: repeat the command to continue it, or end it with \`${moveCommandFor(move)} --settle\`.`);
}

/**
 * Detects that this move has cancelled an earlier one, in which the machine was leaving the region that is now its
 * destination. An earlier attempt to cancel may itself have been interrupted.
 */
function cancelledBy(initialStates: readonly MoveState[], { name }: Region): MovedMachine["cancelled"] {
  const { row = null, note = null, worker = null } = initialStates.find(({ region }) => region === name) ?? {};
  if (row === null || note === null) return undefined;
  // A note's `region` is the other end of its move, and each later move has a higher `number`.
  const otherNote = initialStates.find(({ region }) => region === note.region)?.note;
  const hasArrived = otherNote?.state === "here" && otherNote.region === name;
  // The machine had arrived there, but a newer, unfinished note here shows that a cancellation had already begun.
  const isUndone = note.open === true && hasArrived && otherNote.number < note.number;
  // The machine was leaving this region, and no region knows of a later move.
  const isLeaving = note.state === "leaving" && initialStates.every((it) => (it.note?.number ?? 0) <= note.number);
  return isLeaving || isUndone ? { to: note.region, worker } : undefined;
}

/** Returns the reasons why the machine gets no traffic on its new worker. A failed request only omits a warning. */
async function warningsOf({ name, client, drained }: Region, worker: string): Promise<string[]> {
  const unlisted = "so the machine is in no endpoint list";
  const regionWarnings =
    drained === true
      ? [`region ${name} is drained, ${unlisted}. \`patina region resume --region ${name}\` ends the drain`]
      : [];
  try {
    const { out } = await client.call(API.getWorker, { path: { name: worker } });
    // `out` says why the worker gets no traffic, and is null if it does.
    if (typeof out !== "string" || out === "region-drained") return regionWarnings;
    const remedy = `If it is drained or removed, \`patina workers resume ${shellWord(worker)}\` restores its traffic`;
    return [...regionWarnings, `worker ${worker} gets no traffic (${out}), ${unlisted}. ${remedy}`];
  } catch (thrown) {
    if (!(thrown instanceof AppError)) throw thrown;
    return regionWarnings;
  }
}

/** Rejects `--set` for the id, app and worker columns, which identify the machine and its owner. */
function refuseFixedColumns(states: readonly MoveState[], { set }: MoveMachine): void {
  for (const { app_column: app = APP_COLUMN, worker_column: worker = WORKER_COLUMN } of states) {
    const fixed = ["id", app, worker].map((name) => name.toLowerCase());
    const column = Object.keys(set).find((name) => fixed.includes(name.toLowerCase()));
    if (column === undefined) continue;
    throw new AppError("bad-request", `--set cannot change ${column}`, {
      hint: "Nothing was changed. A machine keeps its id and its app when it moves, and --to names its worker.",
    });
  }
}

/** Connects to each region of the fleet, and leaves out those that are unreachable. */
async function openRegions({ fleet, say }: Pick<MoveMachine, "fleet" | "say">): Promise<Region[]> {
  const opened = Object.keys(fleet.regions).map(async (name) => {
    try {
      return [await openRegion(fleet, name)];
    } catch (thrown) {
      if (!isUnreachable(thrown)) throw thrown;
      if (isUntrusted(thrown))
        say(`region ${name} has a certificate from an unknown CA: check PATINA_IDENTITY or PATINA_CA`);
      say(`region ${name} does not answer, and is left out. When it is back, run \`patina move --settle\``);
      return [];
    }
  });
  return (await Promise.all(opened)).flat();
}

/** Returns the destination region, with a client for the agent of the worker `to`. Throws unless that agent is up. */
function targetOf(regions: readonly Region[], { to, region, fleet }: MoveMachine): Region {
  const candidates = regions.filter(
    (it) => (region ?? it.name) === it.name && it.workers.some(({ worker }) => worker === to),
  );
  if (candidates.length > 1) {
    const names = candidates.map(({ name }) => name).join(" and ");
    throw new AppError("bad-request", `${names} have a worker ${to}`, { hint: "Add --region." });
  }
  const target = candidates[0] && atWorker(candidates[0], to);
  if (target !== undefined) return target;
  if (candidates.length > 0)
    throw new AppError("agent-unreachable", `worker ${to} is down, so it cannot take a machine`);
  const unreachable = Object.keys(fleet.regions).filter((name) => !regions.some((it) => it.name === name));
  if (unreachable.length > 0) {
    throw new AppError("region-unreachable", `no region that answers has a worker ${to}`, {
      hint: `It may be in ${unreachable.join(" or ")}: see \`patina status\`.`,
    });
  }
  const workerNames = regions.flatMap(({ workers }) => workers.map(({ worker }) => worker));
  throw new AppError("row-absent", `no region has a worker ${to}`, {
    hint:
      workerNames.length === 0
        ? "No agent has named any worker: see `patina status`."
        : `The workers are ${workerNames.slice(0, 20).join(", ")}${workerNames.length > 20 ? ", …" : ""}.`,
  });
}

/**
 * Rejects moving a row that a registrar manages, because no registrar would ever update or delete it afterwards. The
 * row may still follow its own worker into another region.
 */
function refuseRegistered(states: readonly MoveState[], { id, to }: MoveMachine): void {
  const registrarWorker = REGISTRAR_ROW_ID.exec(id)?.[1];
  const withRow = states.filter(({ row }) => row !== null);
  if (id.startsWith("k8s/") && withRow.some(({ worker }) => (worker ?? NO_WORKER) === NO_WORKER)) {
    throw new AppError(
      "bad-request",
      `${id} is a pod that \`patina register --kubernetes\` manages, so it cannot move`,
      {
        hint: "Move the pod in Kubernetes. Its row follows.",
      },
    );
  }
  if (registrarWorker === undefined || registrarWorker === to || withRow.length === 0) return;
  if (withRow.some(({ worker }) => worker !== registrarWorker)) return; // An earlier release has moved it.
  throw new AppError(
    "bad-request",
    `${id} is managed by \`patina register\` on ${registrarWorker}, so it cannot move`,
    {
      hint: `Start the service on ${to}, where it gets a row of its own, and then stop it on ${registrarWorker}.`,
    },
  );
}

/**
 * Once the row is in the destination region, gives it the requested worker and column values if it lacks them. Returns
 * the final row.
 */
async function finish(states: readonly MoveState[], target: Region, move: MoveMachine): Promise<MovedMachine["row"]> {
  const { id, table, to, set } = move;
  const targetState = must(
    states.find((it) => it.region === target.name),
    "the target's answer",
  );
  const isAsWanted =
    targetState.worker === to &&
    Object.entries(set).every(([column, value]) => String(targetState.row?.[column]) === value);
  if (!isAsWanted) await sendStep(target, { kind: "take", id, table, set });
  return (await readMoveState(target, move)).row ?? {};
}

function refusalOf(
  plan: Exclude<MovePlan, { kind: "step" | "done" }>,
  { id }: MoveMachine,
  hasAllRegions: boolean,
  states: readonly MoveState[],
): AppError {
  switch (plan.kind) {
    case "absent": {
      // A move note without any row shows that the machine did exist.
      const wasDeleted = states.some(({ note }) => note !== null);
      const deletionHint = wasDeleted
        ? { hint: "The machine was deleted after its last move. The destination worker can create it again." }
        : {};
      const details = hasAllRegions ? deletionHint : { hint: "Try again when all regions answer." };
      return new AppError("row-absent", `no region that answered has a machine ${id}`, details);
    }
    case "underway":
      return new AppError("version-mismatch", `${id} is moving from ${plan.from} to ${plan.to}`, {
        hint: "Finish that move first, with --to a worker there, or cancel it with --to a worker of its old region.",
      });
    case "ambiguous":
      return new AppError("version-mismatch", `${plan.regions.join(" and ")} each have a machine ${id}`, {
        hint: "If their apps differ, add --app. Otherwise delete or rename the one that does not run.",
      });
    case "occupied":
      return new AppError("version-mismatch", `in ${plan.region}, the id ${id} belongs to another machine`, {
        hint: "Rename one of the two. A region keeps the id of a machine that has moved away for up to a week.",
      });
  }
}

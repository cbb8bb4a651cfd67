/**
 * Moves a machine to another worker, in its region or in another one. Each step is one transaction in one region, decided from what the regions
 * have at that moment. So an interrupted move continues when it is started again, and two movers cannot both win.
 */
import { AppError, must } from "@patina/base";
import { type MovePlan, planMove } from "@patina/endpoints";
import { isUnreachable } from "./find-agent.js";
import type { Fleet } from "./fleet-file.js";
import {
  atOwner,
  atWorker,
  effectOf,
  type Found,
  type MachineKey,
  openRegion,
  perform,
  placeOf,
  read,
  type Region,
  STEPS_MAX,
} from "./move-regions.js";

export interface MoveMachine extends MachineKey {
  readonly fleet: Fleet;
  /** The worker that receives the machine. */
  readonly to: string;
  /** The worker's region, where several regions have a worker of that name. */
  readonly region?: string | undefined;
  /** The machine's app, where several apps have a machine of that id. */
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
}

/** `patina register` finds its rows by the worker's name, in the id and in the row. */
const REGISTERED = /^([^/]+)\/(?:docker|file|consul)\//;

/** Throws `row-absent`, `region-unreachable`, `bad-request` for a registered row, and `version-mismatch` if another move or machine is in the way. */
export async function moveMachine(move: MoveMachine): Promise<MovedMachine> {
  const answering = await openRegions(move);
  const target = targetOf(answering, move);
  const regions = await Promise.all(
    answering.map(async (it) => (it.name === target.name ? target : atOwner(it, move))),
  );
  const isWhole = regions.length === Object.keys(move.fleet.regions).length;
  for (let steps = 0; steps < STEPS_MAX; steps++) {
    const found = await Promise.all(regions.map(async (region) => read(region, move)));
    if (steps === 0) refuseRegistered(found, move);
    const plan = planMove(found.map(placeOf), { to: target.name, app: move.app, isWhole });
    if (plan.kind === "done") return finish(found, target, move);
    if (plan.kind !== "step") throw refusalOf(plan, move, isWhole, found);
    const step = plan.step.kind === "arrive" ? { ...plan.step, row: { ...plan.step.row, ...move.set } } : plan.step;
    const effect = (await perform(step, move, regions, found)) ? effectOf(step) : undefined;
    if (effect !== undefined) move.say(effect);
  }
  throw new AppError("version-mismatch", `${move.id} keeps changing, so it was not moved`, {
    hint: "Does another program move it? Then try again.",
  });
}

async function openRegions({ fleet, say }: MoveMachine): Promise<Region[]> {
  const opened = Object.keys(fleet.regions).map(async (name) => {
    try {
      return [await openRegion(fleet, name)];
    } catch (thrown) {
      if (!isUnreachable(thrown)) throw thrown;
      say(`region ${name} does not answer, and is left out. When it is back, run \`patina move --settle\``);
      return [];
    }
  });
  return (await Promise.all(opened)).flat();
}

function targetOf(regions: readonly Region[], { to, region }: MoveMachine): Region {
  const named = regions.filter(
    (it) => (region ?? it.name) === it.name && it.workers.some(({ worker }) => worker === to),
  );
  if (named.length > 1) {
    const names = named.map(({ name }) => name).join(" and ");
    throw new AppError("bad-request", `${names} have a worker ${to}`, { hint: "Add --region." });
  }
  const up = named[0] && atWorker(named[0], to);
  if (up !== undefined) return up;
  if (named.length > 0) throw new AppError("agent-unreachable", `worker ${to} is down, so it cannot take a machine`);
  const known = regions.flatMap(({ workers }) => workers.map(({ worker }) => worker));
  throw new AppError("row-absent", `no region has a worker ${to}`, {
    hint: `The workers are ${known.slice(0, 20).join(", ")}${known.length > 20 ? ", …" : ""}.`,
  });
}

/** No registrar would ever change or remove the row again. It may follow its worker into another region. */
function refuseRegistered(found: readonly Found[], { id, to }: MoveMachine): void {
  const registrar = REGISTERED.exec(id)?.[1];
  const withRow = found.filter(({ row }) => row !== null);
  if (registrar === undefined || registrar === to || withRow.length === 0) return;
  if (withRow.some(({ worker }) => worker !== registrar)) return; // An earlier release has moved it.
  throw new AppError("bad-request", `${id} is kept by \`patina register\` on ${registrar}, so it cannot move`, {
    hint: `Start the service on ${to}, where it gets a row of its own, and then stop it on ${registrar}.`,
  });
}

/** The machine is in the right region. It may still belong to another worker there. */
async function finish(found: readonly Found[], target: Region, move: MoveMachine): Promise<MovedMachine> {
  const { id, table, to, set } = move;
  const here = must(
    found.find((it) => it.region === target.name),
    "the target's answer",
  );
  const isAsWanted =
    here.worker === to && Object.entries(set).every(([column, value]) => String(here.row?.[column]) === value);
  if (!isAsWanted) await target.client.request("/v1/moves", { method: "POST", body: { kind: "take", id, table, set } });
  const { row } = await read(target, move);
  return { id, worker: to, region: target.name, row: row ?? {} };
}

function refusalOf(
  plan: Exclude<MovePlan, { kind: "step" | "done" }>,
  { id }: MoveMachine,
  isWhole: boolean,
  found: readonly Found[],
): AppError {
  switch (plan.kind) {
    case "absent": {
      const hasEnded = found.some(({ note }) => note !== null);
      const ended = hasEnded ? { hint: "It has ended since its last move. This worker may create it again." } : {};
      const details = isWhole ? ended : { hint: "Try again when all regions answer." };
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

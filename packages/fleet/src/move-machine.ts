/**
 * Moves a machine to another worker, in its region or in another one. Each step is one transaction in one region, decided from what the regions
 * have at that moment. So an interrupted move continues when it is started again, and two movers cannot both win.
 */
import { learnApi } from "./caller.js";
import { AppError, asAppError, must } from "@patina/base";
import { PatinaClient } from "@patina/api/client";
import { type MachineAt, type MoveNote, type MovePlan, type MoveStep, planMove } from "@patina/endpoints";
import { findRegionAgent, isUnreachable } from "./find-agent.js";
import type { Fleet } from "./fleet-file.js";

export interface MoveMachine {
  readonly fleet: Fleet;
  readonly id: string;
  readonly table: string;
  /** The worker that receives the machine. */
  readonly to: string;
  /** The worker's region, where several regions have a worker of that name. */
  readonly region?: string | undefined;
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

interface WorkerDocument {
  readonly worker: string;
  readonly api: string | null;
  readonly state: "up" | "dead" | "left";
}

/** What a region has of the machine, and the agent that was asked. */
interface Found {
  readonly region: string;
  readonly row: Readonly<Record<string, unknown>> | null;
  /** The machine's worker. */
  readonly worker: string | null;
  readonly note: MoveNote | null;
  /** The version of the note. */
  readonly seen: string | null;
}

interface Region {
  readonly name: string;
  readonly client: PatinaClient;
  readonly workers: readonly WorkerDocument[];
}

/** Three steps, and some more for rivals and for earlier moves that were interrupted. */
const STEPS_MAX = 20;
const PAUSE_MS = 100;

/** Throws `row-absent`, `region-unreachable`, and `version-mismatch` if another move is under way. */
export async function moveMachine(move: MoveMachine): Promise<MovedMachine> {
  const answering = await openRegions(move.fleet, move.say);
  const target = targetOf(answering, move);
  const regions = await Promise.all(answering.map(async (region) => atOwner(region, target, move)));
  for (let steps = 0; steps < STEPS_MAX; steps++) {
    const found = await Promise.all(regions.map(async (region) => read(region, move)));
    const plan = planMove(found.map(placeOf), target.region);
    if (plan.kind === "done") return finish(found, target, move);
    if (plan.kind !== "step") throw refusalOf(plan, move, regions.length < Object.keys(move.fleet.regions).length);
    await perform(plan.step, { found, regions, move });
  }
  throw new AppError("version-mismatch", `${move.id} keeps changing, so it was not moved`, {
    hint: "Does another program move it? Then try again.",
  });
}

interface Target {
  readonly region: string;
  readonly client: PatinaClient;
}

async function openRegions(fleet: Fleet, say: (message: string) => void): Promise<Region[]> {
  const opened = Object.keys(fleet.regions).map(async (name) => {
    try {
      const client = await findRegionAgent(fleet, name);
      const { workers } = await client.request<{ workers: readonly WorkerDocument[] }>("/v1/workers");
      return [{ name, client, workers }];
    } catch (thrown) {
      if (!isUnreachable(thrown)) throw thrown;
      say(`region ${name} does not answer, and is left out`);
      return [];
    }
  });
  return (await Promise.all(opened)).flat();
}

function targetOf(regions: readonly Region[], { to, region }: MoveMachine): Target {
  const named = regions.flatMap(({ name, workers }) =>
    workers.filter(({ worker }) => worker === to && (region ?? name) === name).map((worker) => ({ name, worker })),
  );
  const up = named.find(({ worker }) => worker.state === "up" && worker.api !== null);
  const inRegions = [...new Set(named.map(({ name }) => name))];
  if (inRegions.length > 1)
    throw new AppError("bad-request", `${inRegions.join(" and ")} have a worker ${to}`, { hint: "Add --region." });
  if (up !== undefined) return { region: up.name, client: clientOf(up.name, must(up.worker.api, "an API")) };
  if (named.length > 0) throw new AppError("agent-unreachable", `worker ${to} is down, so it cannot take a machine`);
  const known = regions.flatMap(({ workers }) => workers.map(({ worker }) => worker));
  throw new AppError("row-absent", `no region has a worker ${to}`, {
    hint: `The workers are ${known.slice(0, 20).join(", ")}${known.length > 20 ? ", …" : ""}.`,
  });
}

/** Always asks the same agent of a region, so that its conditions exclude rivals: the machine's worker, or the target. */
async function atOwner(region: Region, target: Target, move: MoveMachine): Promise<Region> {
  if (region.name === target.region) return { ...region, client: target.client };
  const { worker } = await read(region, move);
  const owner = region.workers.find((it) => it.worker === worker && it.state === "up");
  return typeof owner?.api === "string" ? { ...region, client: clientOf(region.name, owner.api) } : region;
}

/** The agent may be missing from the fleet file. */
function clientOf(region: string, api: string): PatinaClient {
  learnApi(api, region);
  return new PatinaClient(api);
}

async function read({ client }: Pick<Region, "client">, { id, table }: MoveMachine): Promise<Found> {
  return client.request<Found>(`/v1/moves/${encodeURIComponent(id)}?table=${encodeURIComponent(table)}`);
}

function placeOf({ region, row, note }: Found): MachineAt {
  return { region, row: row ?? undefined, note: note ?? undefined };
}

interface Context {
  readonly found: readonly Found[];
  readonly regions: readonly Region[];
  readonly move: MoveMachine;
}

/** A step that comes too late changes nothing, and the next one is decided anew. */
async function perform(step: MoveStep, { found, regions, move }: Context): Promise<void> {
  const { id, table, set, say } = move;
  const { kind, region, note } = step;
  const { seen } = must(
    found.find((it) => it.region === region),
    "the region of a step",
  );
  const { client } = must(
    regions.find(({ name }) => name === region),
    "the region of a step",
  );
  const row = kind === "arrive" ? { row: { ...step.row, ...set } } : {};
  try {
    await client.request("/v1/moves", { method: "POST", body: { kind, id, table, note, seen, ...row } });
    say(`${SAID[kind]} ${region}`);
  } catch (thrown) {
    if (asAppError(thrown).code !== "version-mismatch") throw thrown;
    await new Promise((resolve) => setTimeout(resolve, PAUSE_MS));
  }
}

const SAID: Readonly<Record<MoveStep["kind"], string>> = {
  leave: "it prepares to leave",
  stay: "it stays in",
  arrive: "it runs in",
  depart: "its old row is gone from",
};

/** The machine is in the right region. It may still belong to another worker there. */
async function finish(found: readonly Found[], { region, client }: Target, move: MoveMachine): Promise<MovedMachine> {
  const { id, table, to, set } = move;
  const here = found.find((it) => it.region === region);
  const isAsWanted =
    here?.worker === to && Object.entries(set).every(([column, value]) => String(here.row?.[column]) === value);
  if (!isAsWanted) await client.request("/v1/moves", { method: "POST", body: { kind: "take", id, table, set } });
  const { row } = await read({ client }, move);
  return { id, worker: to, region, row: row ?? {} };
}

function refusalOf(
  plan: Exclude<MovePlan, { kind: "step" | "done" }>,
  { id }: MoveMachine,
  isPartial: boolean,
): AppError {
  switch (plan.kind) {
    case "absent":
      return new AppError(
        "row-absent",
        `no region that answered has a machine ${id}`,
        isPartial ? { hint: "Try again when all regions answer." } : {},
      );
    case "underway":
      return new AppError("version-mismatch", `${id} is moving from ${plan.from} to ${plan.to}`, {
        hint: "Finish that move first, with --to a worker there, or cancel it with --to a worker of its old region.",
      });
    case "ambiguous":
      return new AppError("version-mismatch", `${plan.regions.join(" and ")} each have a machine ${id}`, {
        hint: "Delete or rename the one that does not run.",
      });
  }
}

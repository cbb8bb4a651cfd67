/** The regions as a mover reaches them: what each has of a machine, and the steps that it takes. */
import { PatinaClient } from "@patina/api/client";
import { AppError, asAppError, ERRORS, must } from "@patina/base";
import { type Answer, API, type Arguments } from "@patina/contract";
import type { MachineAt, MoveStep } from "@patina/moves";
import { learnApi } from "./caller.js";
import { findAgent, isDenied } from "./find-agent.js";
import { agentsOf, type Fleet } from "./fleet-file.js";

export interface MachineKey {
  readonly table: string;
  readonly id: string;
}

export type WorkerDocument = Answer<typeof API.listWorkers>["workers"][number];

export interface Region {
  readonly name: string;
  readonly client: PatinaClient;
  readonly workers: readonly WorkerDocument[];
  readonly drained?: boolean | undefined;
}

/** What a region has of the machine. */
export type Found = Answer<typeof API.getMove>;

type Step = Arguments<typeof API.stepMove>["body"];

/** Four steps, and some more for rivals and for earlier moves that were interrupted. */
export const STEPS_MAX = 30;
const PAUSE_MS = 100;
/** The app's column at agents that do not name it. */
export const APP_COLUMN = "app";
/** The stored table of the notes. */
export const NOTES = "_patina_rows__patina_moves";

/** `failed`: the URLs of agents that are asked last. */
export async function openRegion(fleet: Fleet, name: string, failed: ReadonlySet<string> = new Set()): Promise<Region> {
  const rank = (api: string): number => Number(failed.has(new PatinaClient(api).url));
  const agents = agentsOf(fleet, name).toSorted((a, b) => rank(a.api) - rank(b.api));
  // A move reads and writes at one agent, and starts over if that fails.
  const client = new PatinaClient((await findAgent(agents, `region ${name}`)).url);
  const { workers, drained } = await ask({ name, client }, async () => client.call(API.listWorkers));
  const { members } = await ask({ name, client }, async () => client.call(API.listMembers));
  // A worker counts as up for a while after its agent has gone. Its address may belong to another region by then.
  const gone = new Set(members.flatMap(({ nodeId, state }) => (state === "left" || state === "dead" ? nodeId : [])));
  return { name, client, workers: workers.map((it) => (gone.has(it.node) ? { ...it, api: null } : it)), drained };
}

/** Errors get the region and the agent as details. Each region has its own credentials, so their refusal names it. */
export async function ask<T>(
  { name, client }: Pick<Region, "name" | "client">,
  work: (client: PatinaClient) => Promise<T>,
): Promise<T> {
  try {
    return await work(client);
  } catch (cause) {
    if (!(cause instanceof AppError)) throw cause;
    const { code, message, hint } = cause;
    const details = { ...cause.details, asked_region: name, asked_agent: client.url };
    if (!isDenied(cause)) throw new AppError(code, message, { cause: cause.cause, details, ...(hint && { hint }) });
    const own = `PATINA_TOKEN_${name.toUpperCase().replaceAll("-", "_")} holds the token for ${name}.`;
    throw new AppError(code, `region ${name}: ${message}`, { details, hint: `${hint ?? ""} ${own}`.trim() });
  }
}

/** Whether the agent has certainly not done what it was asked, and would refuse it again. */
export function isRefusal({ code }: AppError): boolean {
  return ERRORS[code].http < 500 && code !== "sql-deadline" && code !== "too-many";
}

/** The region at the agent of this worker, which may be missing from the fleet file. Undefined if it is down. */
export function atWorker(region: Region, worker: unknown): Region | undefined {
  const api = region.workers.find((it) => it.worker === worker && it.state === "up" && it.api !== null)?.api;
  if (typeof api !== "string") return undefined;
  learnApi(api, region.name);
  return { ...region, client: new PatinaClient(api) };
}

/** Movers ask the same agent of a region, so that its conditions exclude rivals: that of the machine's worker. */
export async function atOwner(region: Region, key: MachineKey): Promise<Region> {
  return atWorker(region, (await read(region, key)).worker) ?? region;
}

export async function read(region: Region, key: MachineKey): Promise<Found> {
  return ask(region, async (client) => readAt(client, key));
}

async function readAt(client: PatinaClient, { id, table }: MachineKey): Promise<Found> {
  const found = await client.call(API.getMove, { path: { id }, query: { table } });
  if (found.now !== undefined) return found;
  throw new AppError("bad-request", `${client.url} runs version 0.1.0, which cannot move machines safely`, {
    hint: "Upgrade that agent, and run the command again.",
  });
}

export function placeOf(found: Found): MachineAt {
  const { region, row, note, written_at: writtenMs, note_app: noteApp, noted_at: notedMs, now } = found;
  const app = found.app ?? (typeof row?.[APP_COLUMN] === "string" ? row[APP_COLUMN] : undefined);
  return { region, row: row ?? undefined, note: note ?? undefined, app, writtenMs, noteApp, notedMs, nowMs: now };
}

/** False if the step came too late. Then nothing has changed, and the next one is decided anew. */
export async function perform(
  step: MoveStep,
  { table, id }: MachineKey,
  regions: readonly Region[],
  all: readonly Found[],
): Promise<boolean> {
  const at = regions.findIndex(({ name }) => name === step.region);
  const [place, { seen }] = [must(regions[at], "the region of a step"), must(all[at], "its answer")];
  const { kind, note, app, read: row } = step;
  const common = { id, table, seen, note, app, read: row && { app: row.app, written_at: row.writtenMs } };
  const body: Step = kind === "arrive" ? { ...common, kind, row: step.row } : { ...common, kind };
  try {
    await post(place, body);
    return true;
  } catch (thrown) {
    if (asAppError(thrown).code !== "version-mismatch") throw thrown;
    await new Promise((resolve) => setTimeout(resolve, PAUSE_MS));
    return false;
  }
}

export async function post(region: Region, body: Step): Promise<void> {
  await ask(region, async (client) => client.call(API.stepMove, { body }));
}

/** What a step did to the machine's rows, in words. */
export function effectOf({ kind, region }: MoveStep): string | undefined {
  const effects = { leave: "it prepares to leave", arrive: "it runs in", depart: "its old row is gone from" };
  return kind === "stay" ? undefined : `${effects[kind]} ${region}`;
}

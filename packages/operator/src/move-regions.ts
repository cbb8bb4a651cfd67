/**
 * Sends the requests with which `patina move` transfers a machine (an app instance) to another region. Regions share no
 * transactions, so a move is a series of steps, each at one agent. For a move from iad to fra:
 *
 *   leave     iad records that the machine is leaving for fra
 *   arrive    fra creates the machine's row
 *   depart    iad deletes its old row
 *   stay      a region only updates its record, for example to cancel the move
 *
 * That record is the "move note". It names the other region, and says whether the machine is `leaving`, `here` or
 * `gone`. Each step is a compare-and-set on the row and the note, so it fails if a competing move got there first.
 */
import { PatinaClient } from "@patina/api/client";
import { AppError, asAppError, ERRORS, isUpFor, must } from "@patina/base";
import { type Answer, API, type Arguments } from "@patina/contract";
import type { MachineAt, MoveStep } from "@patina/moves";
import { rememberClusterOfUrl } from "./agent-urls.ts";
import { tokenVariableOf } from "./caller.ts";
import { findAgent, isDenied } from "./find-agent.ts";
import { agentsOf, type Fleet } from "./fleet-file.ts";

export interface MachineKey {
  readonly table: string;
  readonly id: string;
}

export type WorkerDocument = Answer<typeof API.listWorkers>["workers"][number];

/** A region, with a client for one of its agents. */
export interface RegionConnection {
  readonly name: string;
  readonly client: PatinaClient;
  readonly workers: readonly WorkerDocument[];
  readonly drained?: boolean | undefined;
}

/** A machine's row and move note in one region. */
export type MoveState = Answer<typeof API.getMove>;

type Step = Arguments<typeof API.stepMove>["body"];

/**
 * An undisturbed move takes four steps. The limit leaves room for competing moves, and for finishing earlier moves that
 * were interrupted.
 */
export const STEPS_MAX = 30;
const PAUSE_MS = 100;
/** The app column to assume if an agent does not report one. */
export const APP_COLUMN = "app";
/** The SQLite table that holds the move notes. */
export const MOVE_NOTES_TABLE = "_patina_rows__patina_moves";

/**
 * Connects to a reachable agent of the region, and loads its workers. Agents whose URLs are in `failed` are tried last.
 */
export async function openRegion(
  fleet: Fleet,
  name: string,
  failed: ReadonlySet<string> = new Set(),
): Promise<RegionConnection> {
  const rank = (api: string): number => Number(failed.has(new PatinaClient(api).url));
  const agents = agentsOf(fleet, name).toSorted((a, b) => rank(a.api) - rank(b.api));
  // This client does not fail over, because a move must read and write at the same agent.
  const client = new PatinaClient((await findAgent(agents, `region ${name}`)).url);
  const { workers, drained } = await callRegion({ name, client }, async () => client.call(API.listWorkers));
  const { members } = await callRegion({ name, client }, async () => client.call(API.listMembers));
  // A worker still counts as up for a while after its agent has gone. Its URL is dropped, because the address may
  // belong to another region by now.
  const goneNodes = new Set(members.filter(({ state }) => !isUpFor("presence", state)).map(({ nodeId }) => nodeId));
  const withoutStaleUrls = workers.map((worker) => (goneNodes.has(worker.node) ? { ...worker, api: null } : worker));
  return { name, client, workers: withoutStaleUrls, drained };
}

/**
 * Runs a request, and adds the region and agent to the details of any error. If access is denied, the message also
 * names the region, because each region has its own credentials.
 */
export async function callRegion<T>(
  { name, client }: Pick<RegionConnection, "name" | "client">,
  work: (client: PatinaClient) => Promise<T>,
): Promise<T> {
  try {
    return await work(client);
  } catch (cause) {
    if (!(cause instanceof AppError)) throw cause;
    const { code, message, hint } = cause;
    const details = { ...cause.details, asked_region: name, asked_agent: client.url };
    if (!isDenied(cause)) throw new AppError(code, message, { cause: cause.cause, details, ...(hint && { hint }) });
    const tokenHint = `${tokenVariableOf(name)} holds the token for ${name}.`;
    throw new AppError(code, `region ${name}: ${message}`, { details, hint: `${hint ?? ""} ${tokenHint}`.trim() });
  }
}

/** Whether the agent certainly did not carry out the request, and would reject it again. */
export function isDefiniteRejection({ code }: AppError): boolean {
  return ERRORS[code].http < 500 && code !== "sql-deadline" && code !== "too-many";
}

/**
 * Returns the region with a client for this worker's agent, even if the fleet file does not list it. Returns undefined
 * if the worker is down.
 */
export function connectToWorkerIfUp(region: RegionConnection, worker: unknown): RegionConnection | undefined {
  const api = region.workers.find((it) => it.worker === worker && it.state === "up" && it.api !== null)?.api;
  if (typeof api !== "string") return undefined;
  rememberClusterOfUrl(api, region.name); // Requests to this URL will now carry this region's credential.
  return { ...region, client: new PatinaClient(api) };
}

/**
 * Returns the region with a client for the machine's owner, if that worker is up. Competing moves then all use the same
 * agent, whose conditional writes let only one succeed.
 */
export async function preferOwnerConnection(region: RegionConnection, key: MachineKey): Promise<RegionConnection> {
  return connectToWorkerIfUp(region, (await readMoveState(region, key)).worker) ?? region;
}

export async function readMoveState(region: RegionConnection, { id, table }: MachineKey): Promise<MoveState> {
  return callRegion(region, async (client) => client.call(API.getMove, { path: { id }, query: { table } }));
}

/** Converts an agent's response to the form from which the next step of a move is planned. */
export function toMachineAt(found: MoveState): MachineAt {
  const { region, row, note, written_at: writtenMs, note_app: noteApp, noted_at: notedMs, now } = found;
  const app = found.app ?? (typeof row?.[APP_COLUMN] === "string" ? row[APP_COLUMN] : undefined);
  return { region, row: row ?? undefined, note: note ?? undefined, app, writtenMs, noteApp, notedMs, nowMs: now };
}

/**
 * Performs one step. `states` has the machine's state in each of `regions`, in the same order. Returns false, with
 * nothing changed, if the state has changed since it was read. The caller must then read and plan again.
 */
export async function tryPerformStep(
  step: MoveStep,
  { table, id }: MachineKey,
  regions: readonly RegionConnection[],
  states: readonly MoveState[],
): Promise<boolean> {
  const regionIndex = regions.findIndex(({ name }) => name === step.region);
  const region = must(regions[regionIndex], "the region of a step");
  const { seen: expectedNoteVersion } = must(states[regionIndex], "its answer");
  const { kind, note: newNote, app, read: rowWhenPlanned } = step;
  const expectedRow = rowWhenPlanned && { app: rowWhenPlanned.app, written_at: rowWhenPlanned.writtenMs };
  const common = { id, table, seen: expectedNoteVersion, note: newNote, app, read: expectedRow };
  const body: Step = kind === "arrive" ? { ...common, kind, row: step.row } : { ...common, kind };
  try {
    await sendStep(region, body);
    return true;
  } catch (thrown) {
    if (asAppError(thrown).code !== "version-mismatch") throw thrown;
    await new Promise((resolve) => setTimeout(resolve, PAUSE_MS));
    return false;
  }
}

export async function sendStep(region: RegionConnection, body: Step): Promise<void> {
  await callRegion(region, async (client) => client.call(API.stepMove, { body }));
}

/** A `stay` step has no message, because it changes only a note. */
export function progressMessageOf({ kind, region }: MoveStep): string | undefined {
  const effects = { leave: "it prepares to leave", arrive: "it runs in", depart: "its old row is gone from" };
  return kind === "stay" ? undefined : `${effects[kind]} ${region}`;
}

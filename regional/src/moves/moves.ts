/**
 * The routes that move a machine's row between workers or regions, one step at a time. `patina move` plans the steps
 * (see `packages/moves/src/plan.ts`) and sends each to one region, where it runs as a single transaction. A region
 * records its side of a move as a "note" in `_patina_moves`, so that an interrupted move can be finished later.
 *
 * The step that gives the machine to a worker must be sent to that worker's agent, which then owns the row.
 */
import { bodyOf, serve, toValues } from "@patina/api";
import {
  AppError,
  hlcToMs,
  type RowCondition,
  type RowWrite,
  type SqlValue,
  valueToJson,
  safeWallMsOf,
} from "@patina/base";
import { API, type Body, type GivenAnswer, MOVED_TABLE } from "@patina/contract";
import type { Daemon } from "@patina/daemon";
import { type MoveNote, WORKER_COLUMN } from "@patina/endpoints";
import { isAsRead, isExpired, isUnfinished, type MachineAt } from "@patina/moves";
import { quoteName, rowsTable } from "@patina/database";
import { systemNow } from "@patina/system";
import type { Hono } from "hono";

const MOVES = "_patina_moves";
/** The most expired notes that one step deletes. */
const EXPIRED_NOTES_MAX = 100;
/** A move that stays in one state for longer than this is reported in `unfinished-moves`. */
const UNFINISHED_AFTER_MS = 600_000;
const NAMED_MAX = 5;

type Step = Body<typeof API.stepMove>;
type NotedStep = Exclude<Step, { kind: "take" }>;
type AgentDatabase = Daemon["database"];
type Values = Readonly<Record<string, SqlValue>>;

export function addMoveRoutes(app: Hono, daemon: Daemon): void {
  serve(app, API.getMove, (c) => stateOf(daemon, c.req.query("table") ?? MOVED_TABLE, c.req.param("id")));
  serve(app, API.stepMove, async (c) => {
    const step = await bodyOf(c, API.stepMove);
    const outcome = await daemon.write({ kind: "rows", rows: writesOf(daemon, step) });
    if (!outcome.ok) throw outcome.error;
    return stateOf(daemon, step.table, step.id);
  });
  daemon.watchFinding("unfinished-moves", () => unfinishedText(daemon));
}

function stateOf({ database }: Daemon, table: string, id: string): GivenAnswer<typeof API.getMove> {
  const { region, row, note, app, writtenMs, noteApp, notedMs, nowMs } = machineAt(database, table, id);
  const column = database.apps.worker(table, WORKER_COLUMN);
  const worker = column === undefined ? undefined : row?.[column];
  return {
    region,
    row: row ?? null,
    worker: typeof worker === "string" && worker !== "" ? worker : null,
    note: note ?? null,
    // The note's version tag. The next step sends it back, and fails if the note has changed since.
    seen: database.readObject(MOVES, { tbl: table, id })?.tag ?? null,
    app,
    written_at: writtenMs,
    note_app: noteApp,
    noted_at: notedMs,
    now: nowMs,
    worker_column: column,
    app_column: database.apps.column(table),
  };
}

function machineAt(database: AgentDatabase, table: string, id: string): MachineAt {
  assertMovable(database, table);
  const values = database.readObject(table, { id })?.values;
  const noteValues = database.readObject(MOVES, { tbl: table, id })?.values;
  const [[hlc] = []] = database.read(`SELECT _patina_hlc FROM ${quoteName(rowsTable(table))} WHERE id = ?`, [id]);
  return {
    region: database.cluster.name,
    row: values && toJson(values),
    app: values && appOf(database, table, values),
    writtenMs: typeof hlc === "bigint" ? hlcToMs(hlc) : undefined,
    note: noteValues && (JSON.parse(String(noteValues["note"])) as MoveNote),
    noteApp: noteValues && String(noteValues["app"]),
    notedMs: noteValues && Number(noteValues["at"]),
    nowMs: Math.floor(systemNow().wallMs),
  };
}

function appOf({ apps }: AgentDatabase, table: string, values: Readonly<Record<string, unknown>>): string {
  const appValue = values[apps.column(table) ?? ""];
  return typeof appValue === "string" || typeof appValue === "number" || typeof appValue === "bigint"
    ? String(appValue)
    : "";
}

/**
 * Translates a step into writes. `take` claims an existing row for this worker, `arrive` writes a row that comes from
 * another region, and `depart` deletes the row. Every step except `take` also writes a note.
 */
function writesOf({ database }: Daemon, requestedStep: Step): RowWrite[] {
  const { table, id } = requestedStep;
  const machine = machineAt(database, table, id);
  assertSameId(requestedStep);
  const current = database.readObject(table, { id });
  const column = database.apps.worker(table, WORKER_COLUMN);
  const ownerValues = column === undefined ? {} : { [column]: database.owners.self.worker };
  // The conditions make the write fail if the row changes between this read and the commit.
  const claiming = (values: Values): RowWrite => {
    if (current === undefined) return { table, values, claim: true, condition: { kind: "absent" } };
    if (current.tag === undefined) return { table, values, claim: true };
    return { table, values, claim: true, condition: { kind: "at", tags: [current.tag] } };
  };
  if (requestedStep.kind === "take") {
    if (current === undefined) throw new AppError("row-absent", `${table} has no machine ${id}`);
    return [claiming({ ...current.values, ...toValues(requestedStep.set), ...ownerValues })];
  }
  assertRowUnchanged(database, requestedStep, machine);
  const app =
    requestedStep.kind === "arrive"
      ? appOf(database, table, requestedStep.row)
      : (requestedStep.app ?? machine.app ?? machine.noteApp ?? "");
  const notes = noteWrites(database, requestedStep, app);
  if (requestedStep.kind === "arrive") return [claiming({ ...toValues(requestedStep.row), ...ownerValues }), ...notes];
  return requestedStep.kind === "depart" ? [{ ...claiming({ id }), deleted: true }, ...notes] : notes;
}

/** Stores the step's note, and deletes some that have expired. */
function noteWrites({ moves }: AgentDatabase, { table, id, note, seen }: NotedStep, app: string): RowWrite[] {
  const { wallMs: atMs } = systemNow();
  const noteWrite = moves.writing({ table, id, app, atMs, note: note as MoveNote });
  const condition: RowCondition = seen === null ? { kind: "absent" } : { kind: "at", tags: [seen] };
  const expiredNotes = moves
    .all()
    .filter((move) => isExpired(move, safeWallMsOf(systemNow())) && !(move.id === id && move.table === table));
  return [
    { ...noteWrite, condition },
    ...expiredNotes.slice(0, EXPIRED_NOTES_MAX).map((move) => moves.forgetting(move)),
  ];
}

/** Rejects a step that changes the row's id, because that would create a second machine. */
function assertSameId(requestedStep: Step): void {
  if (requestedStep.kind !== "arrive" && requestedStep.kind !== "take") return;
  const { id } = toValues(
    requestedStep.kind === "arrive" ? requestedStep.row : { id: requestedStep.id, ...requestedStep.set },
  );
  if (String(id) === requestedStep.id) return;
  throw new AppError("bad-request", `a move cannot change the id of ${requestedStep.id}`, {
    hint: "Leave id out of --set. For another id, create a new row and delete this one.",
  });
}

/** Rejects a step if the row has changed since the command read it and planned the step. */
function assertRowUnchanged(
  database: AgentDatabase,
  { kind, table, id, note, read }: NotedStep,
  machine: MachineAt,
): void {
  // `read` describes the row on which the step was planned, and is null if there was none.
  if (read !== undefined) {
    if (isAsRead(read && { app: read.app, writtenMs: read.written_at }, machine)) return;
    throw new AppError("version-mismatch", `the row of ${id} has changed since it was read`, { hint: "Try again." });
  }
  // The command of an earlier release sends no `read`, and deletes every other row with this id. Its note carries a
  // copy of the row at the destination, which shows whether that row really replaces this one.
  if (kind !== "depart" || machine.row === undefined) return;
  const isLeaving = machine.note?.state === "leaving" && machine.note.number === note.number;
  if (note.row !== undefined && (isLeaving || appOf(database, table, note.row) === machine.app)) return;
  throw new AppError(
    "bad-request",
    `${id} stays in ${machine.region}, since ${note.region} has no row that replaces it`,
    {
      hint: "Run `patina move MACHINE --to WORKER` with the same release as this agent.",
    },
  );
}

function assertMovable({ apps }: AgentDatabase, table: string): void {
  const key = apps.key(table).join();
  if (key === "id" && apps.column(table) !== undefined) return;
  throw new AppError("bad-request", `machines cannot move in table ${table}`, {
    hint: "Its primary key must be the column id, and a comment `-- @app COLUMN` above it must name the app's column.",
  });
}

function toJson(values: Values): Record<string, unknown> {
  return Object.fromEntries(Object.entries(values).map(([column, value]) => [column, valueToJson(value)]));
}

/**
 * The text of the finding `unfinished-moves`. An interrupted move does not affect lookups, but may leave a surplus row
 * behind.
 */
function unfinishedText({ database }: Daemon): string | undefined {
  const { wallMs } = systemNow();
  const open = database.moves
    .all()
    .filter((move) => isUnfinished(move.note) && wallMs - move.atMs > UNFINISHED_AFTER_MS);
  if (open.length === 0) return undefined;
  const named = open
    .slice(0, NAMED_MAX)
    .map((move) => `${move.id} ${move.note.state === "here" ? "from" : "to"} ${move.note.region}`);
  const more = open.length > NAMED_MAX ? ` and ${open.length - NAMED_MAX} more` : "";
  return `machines have not finished their move: ${named.join(", ")}${more}. Repeat each move, or finish all of them with \`patina move --settle\``;
}

/**
 * Serves the routes that move a machine's row between workers or regions, and warns about unfinished moves. `patina
 * move` reads the machine with `getMove`, and plans the steps (`packages/moves/src/plan.ts`). It sends each step to one
 * region's `stepMove`, which runs the step as a single transaction.
 *
 * Each region records its side of a move as a "note" in `_patina_moves`, so that an interrupted move can be finished
 * later. A note names the other region, and has a state. When a machine moves from iad to fra, iad's note says
 * `leaving` and later `gone`, and fra's note says `here`.
 */
import { admittedRequestOf, bodyOf, serve } from "@patina/api";
import { hlcToMs, type SqlValue, valueToJson } from "@patina/base";
import { API, type GivenAnswer, MOVED_TABLE } from "@patina/contract";
import type { Daemon } from "@patina/daemon";
import { type MoveNote, WORKER_COLUMN } from "@patina/endpoints";
import { isUnfinished, type MachineAt } from "@patina/moves";
import { keyEquals, quoteName, rowsTable } from "@patina/database";
import { systemNow } from "@patina/system";
import type { Hono } from "hono";
import { appOf, assertMovable } from "./step-checks.ts";
import { stepWrites } from "./step-writes.ts";

const MOVES = "_patina_moves";
/** A move that stays in one state for longer than this is reported in `unfinished-moves`. */
const UNFINISHED_AFTER_MS = 600_000;
const NAMED_MAX = 5;

type MoveParts = Pick<Daemon, "agent" | "database" | "watchFinding">;
type AgentDatabase = Daemon["database"];
type Values = Readonly<Record<string, SqlValue>>;

export function addMoveRoutes(app: Hono, daemon: MoveParts): void {
  serve(app, API.getMove, (c) => moveResponse(daemon, c.req.query("table") ?? MOVED_TABLE, c.req.param("id")));
  // The step that gives the machine to a worker must be sent to that worker's agent, which then owns the row.
  serve(app, API.stepMove, async (c) => {
    const step = await bodyOf(c, API.stepMove);
    const machine = readMachine(daemon.database, step.table, step.id);
    const rows = stepWrites(daemon.database, step, machine);
    const outcome = await daemon.agent.write({ kind: "rows", rows }, admittedRequestOf(c));
    if (!outcome.ok) throw outcome.error;
    return moveResponse(daemon, step.table, step.id);
  });
  daemon.watchFinding("unfinished-moves", () => unfinishedText(daemon));
}

function moveResponse({ database }: MoveParts, table: string, id: string): GivenAnswer<typeof API.getMove> {
  const { region, row, note, app, writtenMs, noteApp, notedMs, nowMs } = readMachine(database, table, id);
  const workerColumn = database.apps.workerColumn(table, WORKER_COLUMN);
  const worker = workerColumn === undefined ? undefined : row?.[workerColumn];
  return {
    region,
    row: row ?? null,
    worker: typeof worker === "string" && worker !== "" ? worker : null,
    note: note ?? null,
    // The note's version tag. The next step sends the tag back, and fails if the note has changed in between.
    seen: database.readObject(MOVES, { tbl: table, id })?.tag ?? null,
    app,
    written_at: writtenMs,
    note_app: noteApp,
    noted_at: notedMs,
    now: nowMs,
    worker_column: workerColumn,
    app_column: database.apps.appColumn(table),
  };
}

/** Reads the machine's row and its note. Either may be missing in this region. */
function readMachine(database: AgentDatabase, table: string, id: string): MachineAt & { readonly nowMs: number } {
  assertMovable(database, table);
  const values = database.readObject(table, { id })?.values;
  const noteValues = database.readObject(MOVES, { tbl: table, id })?.values;
  // `rowsTable` names the internal table that stores the rows. `_patina_hlc` is the timestamp of a row's last write.
  const [[hlc] = []] = database.read(
    `SELECT _patina_hlc FROM ${quoteName(rowsTable(table))} WHERE ${keyEquals(["id"])}`,
    [id],
  );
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

function toJson(values: Values): Record<string, unknown> {
  return Object.fromEntries(Object.entries(values).map(([column, value]) => [column, valueToJson(value)]));
}

/**
 * Returns the text of the health warning `unfinished-moves`. An unfinished move does not affect lookups, but may leave
 * a surplus row behind.
 */
function unfinishedText({ database }: MoveParts): string | undefined {
  const { wallMs } = systemNow();
  // A move is unfinished while its note says `leaving`, or is flagged `open` because the old row may still exist. Such
  // a note never expires.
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

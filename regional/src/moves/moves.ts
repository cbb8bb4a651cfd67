/**
 * Moves a machine's row between workers and regions, one step at a time. `patina move` decides the steps (`packages/endpoints/src/moves.ts`) and
 * sends each to one region, where it is a single transaction:
 *
 *   GET  /v1/moves/:id?table=TABLE  a machine's row and the note of its last move
 *   POST /v1/moves                  one step, on condition that the note has not changed since it was read
 *
 * The step that gives the machine to a worker must be sent to that worker's agent, which then owns the row.
 */
import { jsonBody, toValues } from "@patina/api";
import { AppError, type RowCondition, type RowWrite, type SqlValue, valueToJson } from "@patina/base";
import type { Daemon } from "@patina/daemon";
import { MOVE_NOTES_FOR_MS, type MoveNote } from "@patina/endpoints";
import { systemNow } from "@patina/system";
import type { Hono } from "hono";
import { z } from "zod";
import { workerColumn } from "../machines/machines.js";

const MOVES = "_patina_moves";
const TABLE = "machines";
/** Notes deleted with one step. */
const FORGOTTEN_MAX = 100;
const UNFINISHED_AFTER_MS = 600_000;
const NAMED_MAX = 5;

const object = z.record(z.string(), z.unknown());
const note = z.strictObject({
  number: z.number().int().positive(),
  state: z.enum(["leaving", "gone", "here"]),
  region: z.string().min(1),
  row: object.optional(),
});
const seen = z.string().nullable();
const place = { id: z.string().min(1), table: z.string().min(1).default(TABLE) };
const step = z.discriminatedUnion("kind", [
  /** Changes the note only. */
  z.strictObject({ ...place, kind: z.enum(["leave", "stay"]), note, seen }),
  /** Writes the row for the worker of this agent. */
  z.strictObject({ ...place, kind: z.literal("arrive"), note, seen, row: object }),
  /** Deletes the row. */
  z.strictObject({ ...place, kind: z.literal("depart"), note, seen }),
  /** Gives a machine of this region to the worker of this agent. */
  z.strictObject({ ...place, kind: z.literal("take"), set: object.default({}) }),
]);
type Step = z.infer<typeof step>;

export function addMoveRoutes(app: Hono, daemon: Daemon): void {
  app.get("/v1/moves/:id", (c) => c.json(stateOf(daemon, c.req.query("table") ?? TABLE, c.req.param("id"))));
  app.post("/v1/moves", async (c) => {
    const parsed = step.safeParse(await jsonBody(c));
    if (!parsed.success)
      throw new AppError("bad-request", `the body is no step of a move: ${z.prettifyError(parsed.error)}`, {
        hint: "Use `patina move`.",
      });
    const outcome = await daemon.write({ kind: "rows", rows: writesOf(daemon, parsed.data) });
    if (!outcome.ok) throw outcome.error;
    return c.json(stateOf(daemon, parsed.data.table, parsed.data.id));
  });
  daemon.watchFault("unfinished-moves", () => unfinishedText(daemon));
}

function stateOf({ store }: Daemon, table: string, id: string): object {
  assertMovable(store, table);
  const found = store.readObject(table, { id });
  const stored = store.readObject(MOVES, { tbl: table, id });
  const column = workerColumn(store, table);
  return {
    region: store.cluster.name,
    row: found === undefined ? null : toJson(found.values),
    worker: (column !== undefined && found?.values[column]) || null,
    note: stored === undefined ? null : (JSON.parse(String(stored.values["note"])) as MoveNote),
    seen: stored?.tag ?? null,
  };
}

function writesOf(daemon: Daemon, wanted: Step): RowWrite[] {
  const { store } = daemon;
  const { table, id, kind } = wanted;
  assertMovable(store, table);
  const current = store.readObject(table, { id });
  const column = workerColumn(store, table);
  const own = column === undefined ? {} : { [column]: store.owners.self.worker };
  if (kind === "take") {
    if (current === undefined) throw new AppError("row-absent", `${table} has no machine ${id}`);
    const condition: RowCondition | undefined =
      current.tag === undefined ? undefined : { kind: "at", tags: [current.tag] };
    const values = { ...current.values, ...toValues(wanted.set), ...own };
    return [{ table, values, claim: true, ...(condition === undefined ? {} : { condition }) }];
  }
  const values = wanted.kind === "arrive" ? toValues(wanted.row) : (current?.values ?? {});
  const named = values[store.apps.column(table) ?? ""];
  const app = named === null || named === undefined || named instanceof Uint8Array ? "" : String(named);
  const { wallMs: atMs } = systemNow();
  const kept = store.moves.writing({ table, id, app, atMs, note: noteOf(wanted.note) });
  const condition: RowCondition = wanted.seen === null ? { kind: "absent" } : { kind: "at", tags: [wanted.seen] };
  const old = store.moves
    .all()
    .filter((move) => atMs - move.atMs > MOVE_NOTES_FOR_MS && !(move.id === id && move.table === table));
  const writes = [{ ...kept, condition }, ...old.slice(0, FORGOTTEN_MAX).map((move) => store.moves.forgetting(move))];
  if (kind === "arrive") return [{ table, values: { ...values, ...own }, claim: true }, ...writes];
  if (kind === "depart") return [{ table, values: { id }, deleted: true, claim: true }, ...writes];
  return writes;
}

function noteOf({ number, state, region, row }: z.infer<typeof note>): MoveNote {
  return { number, state, region, ...(row === undefined ? {} : { row }) };
}

function assertMovable({ apps }: Daemon["store"], table: string): void {
  const key = apps.key(table).join();
  if (key === "id" && apps.column(table) !== undefined) return;
  throw new AppError("bad-request", `machines cannot move in table ${table}`, {
    hint: "Its primary key must be the column id, and a comment `-- @app COLUMN` above it must name the app's column.",
  });
}

function toJson(values: Readonly<Record<string, SqlValue>>): Record<string, unknown> {
  return Object.fromEntries(Object.entries(values).map(([column, value]) => [column, valueToJson(value)]));
}

/** An interrupted move harms no reader, but its machine has a row too many. */
function unfinishedText({ store }: Daemon): string | undefined {
  const { wallMs } = systemNow();
  const open = store.moves
    .all()
    .filter((move) => move.note.state === "leaving" && wallMs - move.atMs > UNFINISHED_AFTER_MS);
  if (open.length === 0) return undefined;
  const named = open.slice(0, NAMED_MAX).map((move) => `${move.id} to ${move.note.region}`);
  const more = open.length > NAMED_MAX ? ` and ${open.length - NAMED_MAX} more` : "";
  return `machines have not finished their move: ${named.join(", ")}${more}. Run \`patina move\` again for each`;
}

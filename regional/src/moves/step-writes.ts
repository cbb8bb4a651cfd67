/**
 * Translates one step of `patina move` into the writes of a single transaction. A step can change the machine's row,
 * and the "note" in which this region records its side of the move. The writes are conditional on version tags, so the
 * transaction fails if the row or the note has changed since it was read.
 */
import { toValues } from "@patina/api";
import { AppError, type RowCondition, type RowWrite, safeWallMsOf } from "@patina/base";
import type { Daemon } from "@patina/daemon";
import { type MoveNote, WORKER_COLUMN } from "@patina/endpoints";
import { isExpired, type MachineAt } from "@patina/moves";
import { systemNow } from "@patina/system";
import { appOf, assertRowUnchanged, assertSameId, type NotedStep, type Step } from "./step-checks.ts";

/** The most expired notes that one step deletes. */
const EXPIRED_NOTES_MAX = 100;

type AgentDatabase = Daemon["database"];
type StoredRow = ReturnType<AgentDatabase["readObject"]>;

/** `machine` summarises what this region has about the machine before the step. */
export function stepWrites(database: AgentDatabase, step: Step, machine: MachineAt): RowWrite[] {
  const { table, id } = step;
  assertSameId(step);
  const stored = database.readObject(table, { id });
  const workerColumn = database.apps.workerColumn(table, WORKER_COLUMN);
  const onThisWorker = workerColumn === undefined ? {} : { [workerColumn]: database.owners.self.worker };

  // A move within the region gives the row to this worker, and needs no note.
  if (step.kind === "take") {
    if (stored === undefined) throw new AppError("row-absent", `${table} has no machine ${id}`);
    return [writeIfUnchanged(table, stored, { ...stored.values, ...toValues(step.set), ...onThisWorker })];
  }

  assertRowUnchanged(database, step, machine);
  // The machine comes from another region, and the step carries its row.
  if (step.kind === "arrive") {
    const notes = noteWrites(database, step, appOf(database, table, step.row));
    return [writeIfUnchanged(table, stored, { ...toValues(step.row), ...onThisWorker }), ...notes];
  }

  // A note names the machine's app. If the step does not give it, use that of the row, or else of the previous note.
  const app = step.app ?? machine.app ?? machine.noteApp ?? "";
  const notes = noteWrites(database, step, app);
  // With `depart`, the machine has arrived in another region, so its row here is deleted.
  if (step.kind === "depart") return [{ ...writeIfUnchanged(table, stored, { id }), deleted: true }, ...notes];
  return notes; // The steps `leave` and `stay` do not touch the row.
}

/** With `claim`, this worker may write a row that another worker owns. */
function writeIfUnchanged(table: string, stored: StoredRow, values: RowWrite["values"]): RowWrite {
  if (stored === undefined) return { table, values, claim: true, condition: { kind: "absent" } };
  // A row that was inserted directly into the SQLite file has no tag to compare.
  if (stored.tag === undefined) return { table, values, claim: true };
  return { table, values, claim: true, condition: { kind: "at", tags: [stored.tag] } };
}

/** Stores the step's note, and deletes some that have expired. */
function noteWrites({ moves }: AgentDatabase, { table, id, note, seen }: NotedStep, app: string): RowWrite[] {
  const { wallMs: atMs } = systemNow();
  const noteWrite = moves.buildWrite({ table, id, app, atMs, note: note as MoveNote });
  // `seen` is the version tag of the note that the command has read, or null if there was none.
  const condition: RowCondition = seen === null ? { kind: "absent" } : { kind: "at", tags: [seen] };
  // `safeWallMsOf` is never in the future, so a fast clock expires no note early. The note being written is spared.
  const expiredNoteDeletions = moves
    .all()
    .filter((move) => isExpired(move, safeWallMsOf(systemNow())) && !(move.id === id && move.table === table))
    .slice(0, EXPIRED_NOTES_MAX)
    .map((move) => moves.buildDeletion(move));
  return [{ ...noteWrite, condition }, ...expiredNoteDeletions];
}

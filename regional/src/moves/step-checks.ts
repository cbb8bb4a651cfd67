/**
 * Rejects the steps of `patina move` that would duplicate or lose a machine. `take` claims an existing row for a
 * worker, `arrive` writes a row that comes from another region, and `depart` deletes the row. Every step except `take`
 * carries a "note", the region's record of the move. For example, the note of a `depart` from `iad` to `fra` has the
 * move's number, the region `fra`, and a copy of the machine's new row there.
 */
import { toValues } from "@patina/api";
import { AppError } from "@patina/base";
import type { API, Body } from "@patina/contract";
import type { Daemon } from "@patina/daemon";
import { isAsRead, type MachineAt } from "@patina/moves";

export type Step = Body<typeof API.stepMove>;
export type NotedStep = Exclude<Step, { kind: "take" }>;
type AgentDatabase = Daemon["database"];

export function assertMovable({ apps }: AgentDatabase, table: string): void {
  const key = apps.keyColumns(table).join();
  if (key === "id" && apps.appColumn(table) !== undefined) return;
  throw new AppError("bad-request", `machines cannot move in table ${table}`, {
    hint: "Its primary key must be the column id, and a comment `-- @app COLUMN` above it must name the app's column.",
  });
}

/** Rejects a step that changes the row's id, because that would create a second machine. */
export function assertSameId(step: Step): void {
  if (step.kind !== "arrive" && step.kind !== "take") return;
  const { id } = toValues(step.kind === "arrive" ? step.row : { id: step.id, ...step.set });
  if (String(id) === step.id) return;
  throw new AppError("bad-request", `a move cannot change the id of ${step.id}`, {
    hint: "Leave id out of --set. For another id, create a new row and delete this one.",
  });
}

/** Rejects a step if the row has changed since the command read it and planned the step. */
export function assertRowUnchanged(database: AgentDatabase, step: NotedStep, machine: MachineAt): void {
  // `read` describes the row on which the step was planned. It is null if there was no row, and undefined if the
  // caller has left it out, which the API allows.
  const { id, read } = step;
  if (read === undefined) return assertSafeWithoutRead(database, step, machine);
  const expectedRow = read === null ? null : { app: read.app, writtenMs: read.written_at };
  if (isAsRead(expectedRow, machine)) return;
  throw new AppError("version-mismatch", `the row of ${id} has changed since it was read`, { hint: "Try again." });
}

/**
 * Without `read`, a step that moves `m1` to fra could delete an unrelated machine with the same id. The deletion is
 * therefore allowed only if fra has a row for `m1`, and either this region has itself begun the move, or both rows belong
 * to the same app. `machine` is this region's row and note.
 */
function assertSafeWithoutRead(database: AgentDatabase, step: NotedStep, machine: MachineAt): void {
  const { kind, table, id, note } = step;
  if (kind !== "depart" || machine.row === undefined) return;
  const { row: destinationRow, number: moveNumber } = note;
  if (destinationRow !== undefined) {
    const hasBegunThisMove = machine.note?.state === "leaving" && machine.note.number === moveNumber;
    if (hasBegunThisMove || appOf(database, table, destinationRow) === machine.app) return;
  }
  throw new AppError(
    "bad-request",
    `${id} stays in ${machine.region}, since ${note.region} has no row that replaces it`,
    {
      hint: "Use `patina move MACHINE --to WORKER`.",
    },
  );
}

/** The app that a row belongs to, or an empty string if it names none. */
export function appOf({ apps }: AgentDatabase, table: string, values: Readonly<Record<string, unknown>>): string {
  const appValue = values[apps.appColumn(table) ?? ""];
  return typeof appValue === "string" || typeof appValue === "number" || typeof appValue === "bigint"
    ? String(appValue)
    : "";
}

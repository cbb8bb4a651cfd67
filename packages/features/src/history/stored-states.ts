/**
 * Encodes machines' states for the history journal. A _description_ is a machine's status, cause and container. Like
 * the weights, the last seen descriptions have their own table, because an earlier release would report a change for
 * every row of `present` that has another format.
 *
 * Earlier releases do not update that table. An entry therefore counts only while its `at` matches that of `present`.
 */
import { type MachineState, WEIGHTS } from "@patina/endpoints";
import { Database } from "@patina/sqlite";

export const DESCRIPTIONS_SCHEMA = `
  CREATE TABLE IF NOT EXISTS descriptions (tbl TEXT, key BLOB, at INTEGER, value TEXT, PRIMARY KEY (tbl, key)) WITHOUT ROWID;`;

/** An SQL expression for the description of a row of `present`. */
export const PRESENT_DESCRIPTION = `(SELECT it.value FROM descriptions AS it
  WHERE it.tbl = present.tbl AND it.key = present.key AND it.at = present.at)`;

type Description = Pick<MachineState, "status" | "cause" | "container">;

/** Returns the description as JSON, or null if it is empty, as it is for most rows that no registrar has written. */
export function encodeDescription({ status, cause, container }: Description = {}): string | null {
  return status === undefined && container === undefined ? null : JSON.stringify({ status, cause, container });
}

/** A container that merely gets a name, as when its registrar is upgraded, has not changed. */
export function isSameStatus(before: string | null, after: string | null): boolean {
  if (before === after) return true;
  const [from, to] = [before, after].map((text) => parseStored(text ?? "{}") as Description);
  return from?.status === to?.status && from?.cause === to?.cause;
}

/**
 * Appends the weight and the description to a state's JSON array, for `changes`. Earlier releases ignore the elements
 * that they do not know. A description needs the weight before it, and 0.6.0 would show a changed weight if only one
 * side of a change had it, so the caller passes `mustHaveWeight` for both sides.
 */
export function encodeState(
  state: string,
  weight: number,
  description: string | null,
  mustHaveWeight: boolean,
): string {
  if (weight === WEIGHTS.usual && description === null && !mustHaveWeight) return state;
  return `${state.slice(0, -1)},${weight}${description === null ? "" : `,${description}`}]`;
}

export function parseState(text: string | null): MachineState | null {
  if (text === null) return null;
  type Stored = [string, string, string, number?, Description?];
  const [state, worker, address, weight = WEIGHTS.usual, description] = parseStored(text) as Stored;
  return { state, worker, address, ...(weight !== WEIGHTS.usual && { weight }), ...description };
}

function parseStored(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    // SQLite checks the structure of its pages, but not the values in them.
    throw new Database.SqliteError("a stored state is not valid JSON", "SQLITE_CORRUPT");
  }
}

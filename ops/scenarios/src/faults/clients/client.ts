/** The parts that all clients of a fault test share: the rows that they write, and the check of their history. */
import type { Agent } from "../agents.ts";

/** A row of `machines`, with the columns that clients write. */
export interface Row {
  readonly id: string;
  readonly app: string;
  readonly worker: string;
  readonly role: string;
  readonly address: string;
}

/** The rows of an agent by id. */
export type Rows = ReadonlyMap<string, Row>;

export interface Client {
  readonly name: string;
  /** How many times `step` is called in a second. */
  readonly perSecond: number;
  /** Sends a request, or a short series of them. */
  step(): Promise<void>;
  /** Compares the history with the rows that all agents hold at the end. Returns the problems. */
  check(rows: Rows): string[];
}

export const COLUMNS = ["id", "app", "worker", "role", "address"] as const;

export async function rowsAt(agent: Agent): Promise<Rows> {
  const { rows } = await agent.host.client.query(`SELECT ${COLUMNS.join(", ")} FROM machines`);
  return new Map((rows as string[][]).map((cells) => [String(cells[0]), rowOf(cells)]));
}

export function rowOf([id = "", app = "", worker = "", role = "", address = ""]: readonly string[]): Row {
  return { id, app, worker, role, address };
}

/**
 * Lets a client run several write statements in one atomic transaction on one agent. Build each statement with the
 * `sql` template tag, and pass the list to `transact`.
 */
import { call } from "./calls.ts";
import { type Patina, settingsOf, type Schema } from "./patina.ts";
import { PatinaError } from "./patina-error.ts";
import { type Statement, statementOf } from "./values.ts";

/** The agent's answer, as `/v1/openapi.json` describes it. Times are in seconds. */
export interface Transaction {
  /** One for each statement, in their order. */
  readonly results: readonly { readonly rows_affected: number; readonly time: number }[];
  readonly time: number;
  /** The transaction's sequence number at the agent, or null if nothing has changed. */
  readonly version: number | null;
  /** Together with `version`, it identifies the write. */
  readonly actor_id: string;
}

/** A statement for `transact`: sql`DELETE FROM machines WHERE id = ${id}`. Its values become parameters. */
export function sql(text: TemplateStringsArray, ...values: readonly unknown[]): Statement {
  return statementOf(text, values);
}

/** Runs all statements or none, durably and at most once. Throws `outcome-unknown` if the answer is lost. */
export async function transact<Tables extends Schema>(
  patina: Patina<Tables>,
  statements: readonly Statement[],
): Promise<Transaction> {
  const settings = settingsOf(patina);
  if (settings === undefined) {
    const hint = "Pass what connect or withOptions has returned. In a test, give connect a fetch of your own.";
    throw new PatinaError("bad-request", "a stand-in for the client cannot run a transaction", { status: 400, hint });
  }
  return call(settings, {
    path: "/v1/transactions",
    method: "POST",
    body: statements,
    isWrite: true,
    read: ({ text }) => JSON.parse(text) as Transaction,
  });
}

/** What the listener needs from its agent, and its limits. */
import type { Socket } from "node:net";
import type { Asker, Held, Lease } from "@patina/api";
import type { Statement } from "@patina/base";

export interface PostgresLimits {
  /** Callers share these. A caller that has its share gets an error at the login. */
  readonly connectionsMax: number;
  /** A client that has not logged in by then is disconnected. */
  readonly loginMs: number;
  /** A larger message gets an error, and ends its connection. */
  readonly messageBytesMax: number;
  /** Prepared statements of a connection, their text together, and its open portals. Further ones get an error. */
  readonly statementsMax: number;
  readonly statementBytesMax: number;
  readonly portalsMax: number;
  /** A result up to this size frees its reader before the client fetches it. A larger one holds it until the query's deadline. */
  readonly readAheadBytesMax: number;
}

export const defaultPostgresLimits: PostgresLimits = {
  connectionsMax: 256,
  loginMs: 30_000,
  messageBytesMax: 1 << 20,
  statementsMax: 1024,
  statementBytesMax: 4 << 20,
  portalsMax: 8,
  readAheadBytesMax: 1 << 20,
};

export interface Caller {
  readonly password: string | undefined;
  readonly socket: Socket;
  /** Destroyed when the password is revoked or expires. */
  readonly held: Held;
}

export interface Rows {
  readonly columns: readonly string[];
  readonly types?: readonly string[];
  readonly batches: AsyncGenerator<string, void, void>;
}

export interface PostgresAgent {
  readonly limits: PostgresLimits;
  readonly needsPassword: boolean;
  /** False while the agent may lack any row. */
  hasCaughtUp(): boolean;
  /** Throws the refusal. */
  admit(caller: Caller): Promise<Lease>;
  /** Runs a query with `PostgresDialect`. */
  query(statement: Statement, asker: Asker): Promise<Rows>;
  newSecret(bytes: number): Uint8Array;
}

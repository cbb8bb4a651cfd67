/**
 * Declares `PostgresAgent`, the interface through which the PostgreSQL protocol code in `wire/` authenticates clients
 * and runs queries. `listener.ts` implements it. This file also defines the listener's resource limits and their
 * defaults.
 */
import type { Socket } from "node:net";
import type { CatchingUp, Requester, RequestHandle, AdmittedRequest } from "@patina/api";
import type { Statement } from "@patina/base";

export interface PostgresLimits {
  /** The most open connections. They are divided between callers, and a caller over its share cannot log in. */
  readonly connectionsMax: number;
  /** A client that has not logged in by then is disconnected. */
  readonly loginMs: number;
  /** A larger message gets an error, and its connection is closed. */
  readonly messageBytesMax: number;
  /** The most prepared statements per connection. Exceeding this or one of the next two limits is an error. */
  readonly statementsMax: number;
  /** The total size of the SQL of a connection's prepared statements. */
  readonly statementBytesMax: number;
  /** The most open portals (statements with bound parameters) per connection. */
  readonly portalsMax: number;
  /**
   * A result up to this size is buffered, which frees its query process before the client fetches the rows. A larger
   * result can occupy the process until the query's deadline.
   */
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
  /** A handle that the agent destroys to end the session when its password is revoked or expires. */
  readonly held: RequestHandle;
}

export interface Rows {
  readonly columns: readonly string[];
  /** The PostgreSQL type of each column, such as `int8`. */
  readonly types?: readonly string[];
  /** The rows as JSON lines, with several lines in each batch. */
  readonly batches: AsyncGenerator<string, void, void>;
}

export interface PostgresAgent {
  readonly limits: PostgresLimits;
  readonly needsPassword: boolean;
  readonly catchingUp: CatchingUp;
  /** Authenticates a client, and throws if it may not read. */
  admit(caller: Caller): Promise<AdmittedRequest>;
  /** Compiles a query into SQLite's SQL and runs it, both in a child process. */
  query(statement: Statement, asker: Requester): Promise<Rows>;
  /** Returns random bytes, for the key with which a client can cancel its queries. */
  newSecret(bytes: number): Uint8Array;
}

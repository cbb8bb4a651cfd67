/**
 * Serves one PostgreSQL client after `connections.ts` has logged it in. A client runs SQL in one of two ways. It can
 * send a simple Query message, which holds only SQL text. Or it can use the extended protocol:
 *
 * 1. Parse stores SQL such as `SELECT * FROM machines WHERE app = $1` as a prepared statement.
 * 2. Bind combines the statement with values for its parameters. The result is called a portal.
 * 3. Describe, which is optional, returns the result columns, and for a statement also its parameters' types.
 * 4. Execute sends the portal's rows, or some of them.
 * 5. Sync ends the exchange.
 *
 * Transactions are only simulated, because all queries are read-only and each reads its own snapshot.
 */
import type { Caller, PostgresAgent, Rows } from "../ports.ts";
import { packed, type Request } from "../request.ts";
import { type Command, commandsOf } from "./commands.ts";
import { asPostgresError, PostgresError, tooMany } from "./errors.ts";
import { errorMessage, type Fields, int16, int32, message, text, violation, type Wire } from "./messages.ts";
import { type Portal, Portals } from "./portals.ts";
import { pinOrCheckColumns, type Prepared, PreparedStatements } from "./prepared-statements.ts";
import { columnsOf, description, isBinary, Result } from "./result.ts";
import { TransactionStatus } from "./transaction-status.ts";

/** The letters that identify the client's and the server's messages. */
const CLIENT = {
  query: "Q",
  parse: "P",
  bind: "B",
  describe: "D",
  execute: "E",
  close: "C",
  flush: "H",
  sync: "S",
  terminate: "X",
} as const;
const SERVER = {
  parseComplete: "1",
  bindComplete: "2",
  closeComplete: "3",
  commandComplete: "C",
  emptyQuery: "I",
  parameterDescription: "t",
  readyForQuery: "Z",
} as const;
const CLIENT_LETTERS: ReadonlySet<string> = new Set(Object.values(CLIENT));

const UNNAMED_PORTAL = "";
const NO_ROW_LIMIT = 0;
const LENGTH_OF_NULL = -1;

/** The code is from the class of warnings, because drivers and pools treat the other classes as failures. */
const NOT_CAUGHT_UP_WARNING = new PostgresError(
  "01000",
  "this agent has not caught up with its cluster, so it may lack rows",
  "Use another agent, or try again in a moment.",
);

export class Session {
  readonly #agent: PostgresAgent;
  readonly #wire: Wire;
  readonly #caller: Caller;
  readonly #statements: PreparedStatements;
  readonly #portals = new Portals();
  readonly #transaction = new TransactionStatus();
  #cancellation = new AbortController();

  constructor(agent: PostgresAgent, wire: Wire, caller: Caller) {
    this.#agent = agent;
    this.#wire = wire;
    this.#caller = caller;
    this.#statements = new PreparedStatements(agent.limits);
  }

  /** Cancels the queries that are currently running. */
  cancel(): void {
    this.#cancellation.abort();
    this.#cancellation = new AbortController();
  }

  async serve(): Promise<void> {
    let isSkippingToSync = false; // After an error, messages are dropped up to the next Sync.
    try {
      await this.#sendReady();
      for (;;) {
        const [kind, fields] = await this.#wire.next();
        if (kind === CLIENT.terminate) break;
        if (!CLIENT_LETTERS.has(kind)) throw violation(`the message ${JSON.stringify(kind)} is unknown`);
        try {
          if (!isSkippingToSync) await this.#handle(kind, fields);
        } catch (thrown) {
          isSkippingToSync = true;
          this.#transaction.onError();
          await this.#wire.send(errorMessage(asPostgresError(thrown), "ERROR"));
        }
        // A simple query or a Sync ends an exchange, after which the client waits for ReadyForQuery.
        if (kind !== CLIENT.query && kind !== CLIENT.sync) continue;
        isSkippingToSync = false;
        await this.#sendReady();
      }
    } finally {
      await this.#portals.closeAll();
    }
  }

  /** Sends ReadyForQuery. Portals stay open only inside a transaction that has not failed. */
  async #sendReady(): Promise<void> {
    if (!this.#transaction.isOpen) await this.#portals.closeAll();
    await this.#wire.send(message(SERVER.readyForQuery, Buffer.from(this.#transaction.letter)));
  }

  /** Flush and Sync need no work here, because every response is written as soon as it is ready. */
  async #handle(kind: string, fields: Fields): Promise<void> {
    if (kind === CLIENT.query) await this.#runSimpleQuery(fields.text());
    else if (kind === CLIENT.parse) await this.#parse(fields);
    else if (kind === CLIENT.bind) await this.#bind(fields);
    else if (kind === CLIENT.execute) await this.#execute(this.#portals.get(fields.text()), fields.int32());
    else if (kind === CLIENT.describe) {
      const { isStatement, name } = readTarget(fields);
      if (isStatement) return this.#describeStatement(this.#statements.get(name));
      return this.#describePortal(this.#portals.get(name));
    } else if (kind === CLIENT.close) {
      const { isStatement, name } = readTarget(fields);
      if (isStatement) this.#statements.delete(name);
      else await this.#portals.close([name]);
      await this.#wire.send(message(SERVER.closeComplete));
    }
  }

  /** Runs each command as if the client had prepared it without parameters, and bound it to the unnamed portal. */
  async #runSimpleQuery(sql: string): Promise<void> {
    for (const command of commandsOf(sql)) {
      const portal: Portal = { prepared: { command, oids: [], bytes: 0 }, values: [], formats: [] };
      await this.#portals.close([UNNAMED_PORTAL]);
      this.#portals.add(UNNAMED_PORTAL, portal);
      if (command.kind === "query") await this.#describePortal(portal);
      await this.#execute(portal, NO_ROW_LIMIT);
    }
  }

  async #parse(fields: Fields): Promise<void> {
    const name = fields.text();
    const sql = fields.text();
    // An oid is PostgreSQL's id of a type, such as 20 for bigint. These are the types of the parameters.
    const declaredOids = fields.list(() => fields.int32());
    this.#statements.prepare(name, sql, declaredOids);
    await this.#wire.send(message(SERVER.parseComplete));
  }

  async #bind(fields: Fields): Promise<void> {
    const portalName = fields.text();
    const statementName = fields.text();
    const prepared = this.#statements.get(statementName);
    const parameterFormats = fields.list(() => fields.int16());
    const cells = fields.list(() => {
      const length = fields.int32();
      return length === LENGTH_OF_NULL ? null : fields.bytes(length);
    });
    if (cells.length !== prepared.oids.length) {
      const cause = `the statement has ${prepared.oids.length} parameters and ${cells.length} values were given`;
      throw new PostgresError("08P01", cause, "Give one value for each.");
    }
    const values = cells.map((bytes, i) => ({ bytes, isBinary: isBinary(parameterFormats, i) }));
    await this.#portals.close([portalName]);
    if (this.#portals.size >= this.#agent.limits.portalsMax) throw tooMany("portals");
    const resultFormats = fields.list(() => fields.int16());
    this.#portals.add(portalName, { prepared, values, formats: resultFormats });
    await this.#wire.send(message(SERVER.bindComplete));
  }

  async #describeStatement(prepared: Prepared): Promise<void> {
    if (prepared.command.kind === "query") {
      // Without values, the query is compiled but not run. Each returned row holds the type id of one parameter.
      const rows = await this.#query(prepared.command.sql, { oids: prepared.oids });
      let lines = "";
      for await (const batch of rows.batches) lines += batch;
      pinOrCheckColumns(prepared, columnsOf(rows));
      // The rows are JSON lines such as `["20"]`, so their only digits are the type ids.
      prepared.oids = (lines.match(/\d+/g) ?? []).map(Number);
    }
    const { oids } = prepared;
    await this.#wire.send(
      message(SERVER.parameterDescription, int16(oids.length), Buffer.concat(oids.map(int32))),
      description(prepared.columns, []),
    );
  }

  async #describePortal(portal: Portal): Promise<void> {
    const result = await this.#openResult(portal);
    await this.#wire.send(description(result?.columns, portal.formats));
  }

  /** Runs a portal's command, and sends up to `rowsMax` rows. A `rowsMax` of 0 means no limit. */
  async #execute(portal: Portal, rowsMax: number): Promise<void> {
    const { command } = portal.prepared;
    if (command.kind === "empty") return this.#wire.send(message(SERVER.emptyQuery));
    if (command.kind === "session")
      return this.#wire.send(message(SERVER.commandComplete, text(this.#runSessionCommand(command))));
    const result = await this.#openResult(portal);
    return result?.send(this.#wire, portal.formats, rowsMax > 0 ? rowsMax : Infinity);
  }

  /** Applies a command such as BEGIN or DEALLOCATE, and returns the tag for the response. */
  #runSessionCommand({ tag, name }: Extract<Command, { kind: "session" }>): string {
    const responseTag = this.#transaction.apply(tag);
    const dropsStatements = tag === "DEALLOCATE" || tag === "DISCARD ALL";
    if (dropsStatements && name === "all") this.#statements.clear();
    else if (tag === "DEALLOCATE") this.#statements.delete(name);
    return responseTag;
  }

  /** Starts a portal's query on first use. Returns undefined if the portal's command is not a query. */
  async #openResult(portal: Portal): Promise<Result | undefined> {
    const { command, oids } = portal.prepared;
    if (command.kind !== "query" || portal.result !== undefined) return portal.result;
    const result = new Result(await this.#query(command.sql, { oids, values: portal.values }));
    try {
      // This records the columns on first use, and throws if they have changed since.
      pinOrCheckColumns(portal.prepared, result.columns);
    } catch (thrown) {
      await result.close();
      throw thrown;
    }
    portal.result = result;
    await portal.result.readAhead(this.#agent.limits.readAheadBytesMax);
    return portal.result;
  }

  /**
   * Authenticates again for each query, because a connection pool keeps its connections long after a token is revoked.
   */
  async #query(sql: string, request: Request): Promise<Rows> {
    this.#transaction.assertNotFailed();
    const { signal } = this.#cancellation; // Take it first, because a cancel may arrive during authentication.
    const { catchingUp } = this.#agent;
    if (request.values !== undefined) await catchingUp.waitForPeers();
    const { caller, share, mayReadSecrets } = await this.#agent.admit(this.#caller);
    // Check before running the query, because the agent may catch up just after it has read incomplete rows. A request
    // without values only describes the statement, so it needs no warning.
    if (request.values !== undefined && !catchingUp.hasCaughtUp())
      await this.#wire.send(errorMessage(NOT_CAUGHT_UP_WARNING, "WARNING"));
    return this.#agent.query({ sql, params: packed(request) }, { caller, share, mayReadSecrets, signal });
  }
}

/** Reads what a Describe or Close message applies to, which is either a statement (S) or a portal. */
function readTarget(fields: Fields): { isStatement: boolean; name: string } {
  return { isStatement: fields.bytes(1).toString() === "S", name: fields.text() };
}

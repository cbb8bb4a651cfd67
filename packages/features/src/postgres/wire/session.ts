/**
 * Serves one PostgreSQL client after its login, and tracks its prepared statements, portals and transaction status. A
 * portal is a prepared statement with values bound to its parameters. Transactions are only simulated, because all
 * queries are read-only and each reads its own snapshot.
 *
 * Client messages are identified by a letter: Q (simple query), P (parse), B (bind), D (describe), E (execute), C
 * (close), H (flush), S (sync) and X (terminate).
 */
import type { Caller, PostgresAgent, Rows } from "../ports.js";
import { type Bound, packed, type Request } from "../request.js";
import { type Command, commandsOf } from "./commands.js";
import { asPostgresError, PostgresError } from "./errors.js";
import { errorMessage, type Fields, int16, int32, message, text, violation, type Wire } from "./messages.js";
import { type Column, columnsOf, description, isBinary, Result } from "./result.js";

interface Prepared {
  readonly command: Command;
  /** The parameters' type ids, with 0 where the client declared none and no Describe has inferred one yet. */
  oids: readonly number[];
  /** The statement's approximate size, which counts towards `statementBytesMax`. */
  readonly bytes: number;
  /** The result columns from the first Describe or Execute. Clients cache them, so every later run must match. */
  columns?: readonly Column[];
}

interface Portal {
  readonly prepared: Prepared;
  readonly values: readonly Bound[];
  /** The formats in which the client wants the result columns: 0 for text and 1 for binary. */
  readonly formats: readonly number[];
  /** Set once the first Describe or Execute has started the query. */
  result?: Result;
}

/** The code is from the class of warnings, because drivers and pools treat the other classes as failures. */
const BEHIND = new PostgresError(
  "01000",
  "this agent has not caught up with its cluster, so it may lack rows",
  "Use another agent, or try again in a moment.",
);

export class Session {
  readonly #agent: PostgresAgent;
  readonly #wire: Wire;
  readonly #caller: Caller;
  readonly #statements = new Map<string, Prepared>();
  readonly #portals = new Map<string, Portal>();
  #running = new AbortController();
  /** The transaction status: idle (I), in a transaction (T), or in a failed transaction (E). */
  #status: "I" | "T" | "E" = "I";

  constructor(agent: PostgresAgent, wire: Wire, caller: Caller) {
    this.#agent = agent;
    this.#wire = wire;
    this.#caller = caller;
  }

  /** Cancels the queries that are currently running. */
  cancel(): void {
    this.#running.abort();
    this.#running = new AbortController();
  }

  async serve(): Promise<void> {
    let hasFailed = false; // After an error, messages are dropped up to the next Sync.
    try {
      await this.#ready();
      for (let [kind, fields] = await this.#wire.next(); kind !== "X"; [kind, fields] = await this.#wire.next()) {
        if (!"QPBDECHS".includes(kind)) throw violation(`the message ${JSON.stringify(kind)} is unknown`);
        try {
          if (!hasFailed) await this.#handle(kind, fields);
        } catch (thrown) {
          hasFailed = true;
          if (this.#status === "T") this.#status = "E";
          await this.#wire.send(errorMessage(asPostgresError(thrown), "ERROR"));
        }
        // A simple query or a Sync ends an exchange, after which the client waits for ReadyForQuery.
        if (kind !== "Q" && kind !== "S") continue;
        hasFailed = false;
        await this.#ready();
      }
    } finally {
      await this.#closePortals(this.#portals.keys());
    }
  }

  /** Sends ReadyForQuery. Portals stay open only inside a transaction that has not failed. */
  async #ready(): Promise<void> {
    if (this.#status !== "T") await this.#closePortals(this.#portals.keys());
    await this.#wire.send(message("Z", Buffer.from(this.#status)));
  }

  async #handle(kind: string, fields: Fields): Promise<void> {
    if (kind === "Q") await this.#simple(fields.text());
    else if (kind === "P") await this.#parse(fields);
    else if (kind === "B") await this.#bind(fields);
    else if (kind === "E") await this.#execute(this.#portal(fields.text()), fields.int32());
    else if (kind === "D" || kind === "C") {
      // Describe and Close apply to either a statement (S) or a portal.
      const isStatement = fields.bytes(1).toString() === "S";
      const name = fields.text();
      if (kind === "D")
        return isStatement ? this.#describeStatement(this.#statement(name)) : this.#describe(this.#portal(name));
      if (isStatement) this.#statements.delete(name);
      else await this.#closePortals([name]);
      await this.#wire.send(message("3")); // CloseComplete
    }
  }

  /** Runs each statement of a simple query in the unnamed portal, whose name is the empty string. */
  async #simple(sql: string): Promise<void> {
    for (const command of commandsOf(sql)) {
      const portal: Portal = { prepared: { command, oids: [], bytes: 0 }, values: [], formats: [] };
      await this.#closePortals([""]);
      this.#portals.set("", portal);
      if (command.kind === "query") await this.#describe(portal);
      await this.#execute(portal, 0);
    }
  }

  async #parse(fields: Fields): Promise<void> {
    const name = fields.text();
    const sql = fields.text();
    const declaredOids = fields.list(() => fields.int32());
    const [command, ...others] = commandsOf(sql);
    if (command === undefined || others.length > 0) {
      throw new PostgresError("42601", "a prepared statement cannot have several commands", "Send one at a time.");
    }
    const oids = Array.from(
      { length: command.kind === "query" ? command.parameters : 0 },
      (_, i) => declaredOids[i] ?? 0,
    );
    const bytes = name.length + sql.length + 8 * oids.length;
    const { statementsMax, statementBytesMax } = this.#agent.limits;
    this.#statements.delete(name);
    const total = [...this.#statements.values()].reduce((sum, it) => sum + it.bytes, bytes);
    if (this.#statements.size >= statementsMax || total > statementBytesMax) throw tooMany("prepared statements");
    this.#statements.set(name, { command, oids, bytes });
    await this.#wire.send(message("1")); // ParseComplete
  }

  async #bind(fields: Fields): Promise<void> {
    const name = fields.text();
    const prepared = this.#statement(fields.text());
    const parameterFormats = fields.list(() => fields.int16());
    const cells = fields.list(() => {
      const length = fields.int32();
      return length === -1 ? null : fields.bytes(length);
    });
    if (cells.length !== prepared.oids.length) {
      const cause = `the statement has ${prepared.oids.length} parameters and ${cells.length} values were given`;
      throw new PostgresError("08P01", cause, "Give one value for each.");
    }
    const values = cells.map((bytes, i) => ({ bytes, isBinary: isBinary(parameterFormats, i) }));
    await this.#closePortals([name]);
    if (this.#portals.size >= this.#agent.limits.portalsMax) throw tooMany("portals");
    this.#portals.set(name, { prepared, values, formats: fields.list(() => fields.int16()) });
    await this.#wire.send(message("2")); // BindComplete
  }

  async #describeStatement(prepared: Prepared): Promise<void> {
    if (prepared.command.kind === "query") {
      // Without values, the query is compiled but not run. Each returned row holds the type id of one parameter.
      const rows = await this.#query(prepared.command.sql, { oids: prepared.oids });
      let lines = "";
      for await (const batch of rows.batches) lines += batch;
      keepColumns(prepared, columnsOf(rows));
      prepared.oids = (lines.match(/\d+/g) ?? []).map(Number);
    }
    const { oids } = prepared;
    await this.#wire.send(
      message("t", int16(oids.length), Buffer.concat(oids.map(int32))),
      description(prepared.columns, []),
    );
  }

  async #describe(portal: Portal): Promise<void> {
    await this.#wire.send(description((await this.#resultOf(portal))?.columns, portal.formats));
  }

  /** Runs a portal's command, and sends up to `rowsMax` rows. A `rowsMax` of 0 means no limit. */
  async #execute(portal: Portal, rowsMax: number): Promise<void> {
    const { command } = portal.prepared;
    if (command.kind === "empty") return this.#wire.send(message("I"));
    if (command.kind === "session") return this.#wire.send(message("C", text(this.#runSessionCommand(command))));
    return (await this.#resultOf(portal))?.send(this.#wire, portal.formats, rowsMax > 0 ? rowsMax : Infinity);
  }

  /** Applies a command such as BEGIN or DEALLOCATE, and returns the tag for the response. */
  #runSessionCommand({ tag, name }: Extract<Command, { kind: "session" }>): string {
    if (tag === "COMMIT" || tag === "ROLLBACK") {
      const answer = this.#status === "E" ? "ROLLBACK" : tag;
      this.#status = "I";
      return answer;
    }
    if (/^(SAVEPOINT|RELEASE|ROLLBACK TO)$/.test(tag) && this.#status === "I") {
      throw new PostgresError("25P01", `${tag} can only be used in transaction blocks`, "Send BEGIN first.");
    }
    // Transactions never write, so rolling back to a savepoint only has to clear the failed status.
    if (tag === "ROLLBACK TO") {
      this.#status = "T";
      return "ROLLBACK";
    }
    this.#assertUsable();
    if (tag === "BEGIN") this.#status = "T";
    else if (name === "all" && (tag === "DEALLOCATE" || tag === "DISCARD ALL")) this.#statements.clear();
    else if (tag === "DEALLOCATE") this.#statements.delete(name);
    return tag;
  }

  /** Starts a portal's query on first use. Returns undefined if the portal's command is not a query. */
  async #resultOf(portal: Portal): Promise<Result | undefined> {
    const { command, oids } = portal.prepared;
    if (command.kind !== "query" || portal.result !== undefined) return portal.result;
    const result = new Result(await this.#query(command.sql, { oids, values: portal.values }));
    try {
      keepColumns(portal.prepared, result.columns);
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
    this.#assertUsable();
    const { signal } = this.#running; // Take the signal first, because a cancel may arrive during authentication.
    const { share, mayReadSecrets } = await this.#agent.admit(this.#caller);
    // Check before running the query, because the agent may catch up just after it has read incomplete rows. A request
    // without values only describes the statement, so it needs no warning.
    if (request.values !== undefined && !this.#agent.hasCaughtUp())
      await this.#wire.send(errorMessage(BEHIND, "WARNING"));
    return this.#agent.query({ sql, params: packed(request) }, { share, mayReadSecrets, signal });
  }

  #assertUsable(): void {
    if (this.#status === "E") throw new PostgresError("25P02", "current transaction is aborted", "Send ROLLBACK.");
  }

  #statement(name: string): Prepared {
    const prepared = this.#statements.get(name);
    if (prepared !== undefined) return prepared;
    throw new PostgresError("26000", `prepared statement "${name}" does not exist`, "Prepare it first.");
  }

  #portal(name: string): Portal {
    const portal = this.#portals.get(name);
    if (portal !== undefined) return portal;
    throw new PostgresError(
      "34000",
      `portal "${name}" does not exist`,
      "A portal lasts until the end of its transaction.",
    );
  }

  async #closePortals(names: Iterable<string>): Promise<void> {
    for (const name of names) {
      await this.#portals.get(name)?.result?.close();
      this.#portals.delete(name);
    }
  }
}

/** Remembers a statement's result columns, and throws if they have changed, which only a schema change can cause. */
function keepColumns(prepared: Prepared, columns: readonly Column[]): void {
  const known = (prepared.columns ??= columns);
  const isSame = ({ name, type }: Column, i: number): boolean => name === known[i]?.name && type === known[i].type;
  if (known.length === columns.length && columns.every(isSame)) return;
  throw new PostgresError("0A000", "cached plan must not change result type", "Prepare the statement again.");
}

function tooMany(what: string): PostgresError {
  return new PostgresError("53400", `this connection has too many ${what}`, "Close some of them.");
}

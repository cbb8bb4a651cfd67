/**
 * Passes the clients of one port to the agent that is serving, and makes them wait while the process replaces that
 * agent. A _client_ here is a request, or a new connection of a protocol that has sessions.
 */
import { AppError } from "@patina/base";

/** How long a write waits. Its client can then try another agent, well before the usual timeouts. */
const WRITE_WAIT_MS = 3000;
/** How long any other client waits for the next agent. */
const WAIT_MS = 15_000;
/** The most pipelined requests of one connection that may wait. The port limits the number of connections. */
const PER_CONNECTION_MAX = 128;

export interface Connection {
  readonly destroyed: boolean;
  destroy(): unknown;
  once(event: "close", listener: () => void): unknown;
}

export interface Client<Agent> {
  readonly connection: Connection;
  readonly isWrite: boolean;
  readonly serve: (agent: Agent) => void;
  readonly refuse: (error: AppError) => void;
}

export class Gate<Agent> {
  /** The clients of each connection, in the order of their arrival, with the timers that end their waits. */
  readonly #waiting = new Map<Connection, Map<Client<Agent>, NodeJS.Timeout>>();
  /** The connections whose `close` is already observed. */
  readonly #observed = new WeakSet<Connection>();
  #agent: Agent | undefined;
  #isClosed = false;

  /** Undefined while clients have to wait. */
  get agent(): Agent | undefined {
    return this.#agent;
  }

  /** Passes all waiting clients, and the later ones, to this agent. */
  open(agent: Agent): void {
    this.#agent = agent;
    this.endWaits();
  }

  hold(): void {
    this.#agent = undefined;
  }

  /** Lets no client wait any longer, because no further agent will come. */
  close(): void {
    this.#isClosed = true;
    this.endWaits();
  }

  /** When the wait ends, the client goes to the agent that is serving then. Without one, it is refused. */
  wait(client: Client<Agent>): void {
    const { connection, isWrite } = client;
    if (this.#isClosed || connection.destroyed) return this.#pass(client);
    const clients = this.#waiting.get(connection) ?? new Map<Client<Agent>, NodeJS.Timeout>();
    if (clients.size >= PER_CONNECTION_MAX) return void connection.destroy();
    this.#waiting.set(connection, clients);
    const timer = setTimeout(() => this.#endWait(client), isWrite ? WRITE_WAIT_MS : WAIT_MS);
    clients.set(client, timer);
    if (!this.#observed.has(connection)) this.#observe(connection);
  }

  endWaits(): void {
    for (const connection of this.#waiting.keys()) this.#endWaitsOf(connection);
  }

  /** A method of its own, so that the listener does not keep the first client, and with it an agent, in memory. */
  #observe(connection: Connection): void {
    this.#observed.add(connection);
    connection.once("close", () => this.#endWaitsOf(connection));
  }

  #endWaitsOf(connection: Connection): void {
    for (const client of this.#waiting.get(connection)?.keys() ?? []) this.#endWait(client);
  }

  #endWait(client: Client<Agent>): void {
    const clients = this.#waiting.get(client.connection);
    clearTimeout(clients?.get(client));
    clients?.delete(client);
    if (clients?.size === 0) this.#waiting.delete(client.connection);
    this.#pass(client);
  }

  #pass({ connection, serve, refuse }: Client<Agent>): void {
    if (connection.destroyed) return;
    try {
      if (this.#agent === undefined) refuse(notServing());
      else serve(this.#agent);
    } catch {
      connection.destroy(); // Only this client is affected by the failure.
    }
  }
}

function notServing(): AppError {
  return new AppError("not-ready", "this agent is opening its database, and has not handled the request", {
    hint: "Try again in a few seconds, or use another agent.",
  });
}

/**
 * The network side of the DNS server, which runs on the DNS thread and listens for UDP and TCP on one port.
 *
 * 1. `#onMessage` parses a query, and `#replyOrHold` asks `Responder` for the reply, which is usually ready at once.
 * 2. If the reply needs data from the main thread, such as the machines of a new name, `#hold` stores the query under
 *    a ticket number. When the data arrives, `#retry` passes the query to `#replyOrHold` again.
 * 3. While the main thread is stalled, nothing is sent. Valid queries are held, and are retried when it resumes.
 * 4. While the agent's lists may be outdated, `DelayedReplies` sends each reply a little later.
 */
import type { RemoteInfo } from "node:dgram";
import type { Socket } from "node:net";
import { openPort, type Port } from "@patina/api";
import { listenError, parseAddress, unmapped } from "@patina/system";
import { WAIT_FAILED } from "./known-names.ts";
import { type NameAnswer, Responder, type ResponderOptions } from "./responder.ts";
import { type Caller, serveConnection } from "./tcp-connection.ts";
import { type UdpSocket, UdpSockets } from "./udp-sockets.ts";
import {
  CODE,
  encodeHeaderOnlyReply,
  encodeReply,
  HEADER_BYTES,
  MESSAGE_BYTES_MAX,
  type Query,
  readQuery,
} from "./wire.ts";

export interface DnsOptions extends Omit<ResponderOptions, "onResumed"> {
  readonly address: string;
  /** Whether the server answers the client at this IP address. */
  readonly admits: (client: string) => boolean;
  /** Reports an internal error that left a query unanswered. The client will retry. */
  readonly onFault: (thrown: unknown) => void;
}

/**
 * The most queries that may be held at once. Beyond this limit, the oldest query is evicted, and gets SERVFAIL. If the
 * newest query were rejected instead, a flood of queries for one slow name could lock out all other names.
 */
const WAITING_MAX = 10_000;
/**
 * How many times one query may be held for data before it gets SERVFAIL. A query can wait for its app's machines, then
 * for their host names to be resolved, and again if either result changes in the meantime.
 */
const WAITS_MAX = 6;
const CONNECTIONS_MAX = 256;

/**
 * The delay of an outdated agent's replies is far above a round trip within a region, and far below a resolver's
 * timeout.
 */
const DELAY_MS = 100;
/** Further replies are sent at once, so that the delay never costs a busy agent an answer. */
const DELAYED_MAX = 10_000;
/** The same limit for the replies' total size. */
const DELAYED_BYTES_MAX = 8 << 20;

interface PendingQuery {
  readonly query: Query;
  readonly caller: Caller;
  /** How often the query has already waited for data. */
  readonly waits: number;
  /** When it was first held. */
  readonly heldMs?: number;
}

export class DnsServer {
  readonly #options: DnsOptions;
  readonly #responder: Responder;
  readonly #udpSockets = new UdpSockets((message, from, socket) => this.#onDatagram(message, from, socket));
  #tcpPort: Port | undefined;
  /** The held queries, keyed by consecutive ticket numbers. */
  readonly #heldQueries = new Map<number, PendingQuery>();
  readonly #delayed = new DelayedReplies((thrown) => this.#options.onFault(thrown));
  #lastTicket = 0;
  #isClosed = false;

  private constructor(options: DnsOptions) {
    this.#options = options;
    this.#responder = new Responder({ ...options, onResumed: () => this.#retryAll() });
  }

  /** Throws `port-in-use` and `config-invalid`. */
  static async start(options: DnsOptions): Promise<DnsServer> {
    const server = new DnsServer(options);
    const { host, port } = parseAddress(options.address);
    try {
      const onConnection = (socket: Socket): void => server.#onConnection(socket);
      const protocol = { onConnection, connectionsMax: CONNECTIONS_MAX, lastAnswersMs: 0 };
      server.#tcpPort = await openPort({ host, port }, protocol, { onError: options.onFault });
      await server.#udpSockets.bind(port, host);
    } catch (thrown) {
      await server.close();
      throw listenError(thrown as NodeJS.ErrnoException, "the DNS", options.address);
    }
    return server;
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#delayed.close();
    this.#responder.close();
    await Promise.all([this.#udpSockets.close(), this.#tcpPort?.close()]);
  }

  #onConnection(socket: Socket): void {
    const { remoteAddress } = socket;
    // Strangers get no reply, because they could occupy all connections while the server waited for their queries.
    if (remoteAddress === undefined || !this.#options.admits(unmapped(remoteAddress))) socket.destroy();
    else serveConnection(socket, (message, caller) => this.#onMessage(message, caller));
  }

  #onDatagram(message: Buffer, { address, port }: RemoteInfo, socket: UdpSocket): void {
    if (port === 0) return; // A forged sender that cannot receive an answer.
    const send = (reply: Buffer): void => socket.send(reply, port, address);
    this.#onMessage(message, { transport: "datagram", client: unmapped(address), self: socket.address, send });
  }

  #onMessage(message: Buffer, caller: Caller): void {
    if (message.length < HEADER_BYTES || message.length > MESSAGE_BYTES_MAX) return;
    // The header's third byte starts with the response flag, followed by the four-bit opcode, which is 0 for a query.
    const isReply = (message.readUInt8(2) & 0x80) !== 0;
    if (isReply) return; // Answering a reply could loop forever.
    const isQuery = ((message.readUInt8(2) >> 3) & 0x0f) === 0;
    try {
      const { names } = this.#responder;
      names.applyPendingUpdates();
      const query = isQuery ? readQuery(message) : undefined;
      if (query !== undefined && this.#options.admits(caller.client)) this.#replyOrHold({ query, caller, waits: 0 });
      else if (query !== undefined) caller.send(encodeReply(query, { code: CODE.REFUSED }));
      else if (!names.isMainThreadStalled())
        caller.send(encodeHeaderOnlyReply(message, isQuery ? CODE.FORMERR : CODE.NOTIMP));
    } catch (thrown) {
      this.#options.onFault(thrown);
    }
  }

  /**
   * Replies to a query, or holds the query if data is missing. `awaited` is given only on a retry. It is the main
   * thread's result, or `WAIT_FAILED` to give up with SERVFAIL.
   */
  #replyOrHold(pending: PendingQuery, awaited?: NameAnswer): void {
    const { query, caller, waits, heldMs } = pending;
    // Send nothing during a stall, because even an error would stop some resolvers from trying their next server.
    if (this.#responder.names.isMainThreadStalled()) {
      // Hold the query until the stall ends, but drop a failed query. `#hold` fails the oldest query to make room. If
      // that query were held again, it would evict the next oldest query, and so on without end.
      if (awaited !== WAIT_FAILED) this.#hold(pending);
      return;
    }
    const hasWaitedTooOften = waits > WAITS_MAX;
    const outcome = this.#responder.respond(query, caller, hasWaitedTooOften ? WAIT_FAILED : awaited);
    if (typeof outcome !== "function") return this.#send(caller, encodeReply(query, outcome), heldMs);
    // Data is missing, so the responder has returned a function that registers a callback.
    const whenDataArrives = outcome;
    const ticket = this.#hold({ query, caller, waits: waits + 1, heldMs: heldMs ?? this.#options.nowMs() });
    whenDataArrives(this.#retry.bind(this, ticket));
  }

  #send(caller: Caller, reply: Buffer, heldMs: number | undefined): void {
    const waitedMs = heldMs === undefined ? 0 : this.#options.nowMs() - heldMs;
    if (this.#responder.names.isOutdated && waitedMs < DELAY_MS) this.#delayed.send(caller, reply, DELAY_MS - waitedMs);
    else caller.send(reply);
  }

  /** Holds a query and returns its ticket. Evicts the query that is `WAITING_MAX` tickets older, if still held. */
  #hold(pending: PendingQuery): number {
    const ticket = ++this.#lastTicket;
    this.#heldQueries.set(ticket, pending);
    pending.caller.countWaiting?.(1);
    const evictedTicket = ticket - WAITING_MAX;
    this.#retry(evictedTicket, WAIT_FAILED);
    return ticket;
  }

  #retryAll(): void {
    // Copy the tickets, because a retried query may be held again under a new ticket.
    const tickets = [...this.#heldQueries.keys()];
    for (const ticket of tickets) this.#retry(ticket);
  }

  /** Releases a held query and tries to answer it. Does nothing if no query is held under the ticket. */
  #retry(ticket: number, awaited?: NameAnswer): void {
    const pending = this.#heldQueries.get(ticket);
    this.#heldQueries.delete(ticket);
    try {
      if (pending !== undefined && !this.#isClosed) this.#replyOrHold(pending, awaited);
    } catch (thrown) {
      this.#options.onFault(thrown);
    }
    pending?.caller.countWaiting?.(-1);
  }
}

/**
 * Delays the replies of a worker whose lists may be outdated. DNS cannot state an age, and resolvers such as HAProxy's
 * ask all their servers and take the first reply. The delay lets a current agent win, while a lone one still answers.
 */
export class DelayedReplies {
  readonly #timers = new Set<NodeJS.Timeout>();
  readonly #onFault: (thrown: unknown) => void;
  #bytes = 0;

  constructor(onFault: (thrown: unknown) => void) {
    this.#onFault = onFault;
  }

  send(caller: Pick<Caller, "send" | "countWaiting">, reply: Buffer, delayMs = DELAY_MS): void {
    if (this.#timers.size >= DELAYED_MAX || this.#bytes + reply.length > DELAYED_BYTES_MAX) return caller.send(reply);
    this.#bytes += reply.length;
    caller.countWaiting?.(1);
    const timer = setTimeout(() => {
      this.#timers.delete(timer);
      this.#bytes -= reply.length;
      try {
        caller.send(reply);
      } catch (thrown) {
        this.#onFault(thrown);
      }
      caller.countWaiting?.(-1);
    }, delayMs);
    this.#timers.add(timer);
  }

  close(): void {
    for (const timer of this.#timers) clearTimeout(timer);
  }
}

/**
 * The network side of the DNS server, which runs on the DNS thread. It receives queries over UDP and TCP on one port,
 * and asks `Responder` for the replies. A query that needs data from the main thread is held and retried when the data
 * arrives; while the main thread is stalled, no query is answered.
 *
 * The number of held queries is limited, each message may contain only one question, and idle connections are closed. A
 * response that is too large for a datagram contains the records that fit, and is marked as truncated so that the
 * client can retry over TCP.
 */
import type { RemoteInfo } from "node:dgram";
import type { Socket } from "node:net";
import { openPort, type Port } from "@patina/api";
import { listenError, parseAddress, unmapped } from "@patina/system";
import { type Query, readQuery } from "./query.js";
import { CODE, encodeBare, encodeReply } from "./reply.js";
import { type Arrival, type NameAnswer, Responder, type ResponderOptions } from "./responder.js";
import { type UdpSocket, UdpSockets } from "./udp-sockets.js";
import { HEADER_BYTES } from "./wire.js";

export interface DnsOptions extends Omit<ResponderOptions, "onResumed"> {
  readonly address: string;
  /** Reports an internal error that left a query unanswered. The client will retry. */
  readonly onFault: (thrown: unknown) => void;
}

/**
 * A held query gets SERVFAIL once this many later queries have been held. Failing the oldest query instead of the
 * newest means that a flood of queries for one slow name cannot lock out other names.
 */
const WAITING_MAX = 10_000;
/**
 * How often one query may wait before it gets SERVFAIL. It waits for its name's data and for host name lookups, and
 * waits again if either changes in the meantime.
 */
const WAITS_MAX = 6;
const CONNECTIONS_MAX = 256;
const IDLE_MS = 5000;
/** If a client leaves more response bytes than this unread, its connection is paused until it drains or times out. */
const UNREAD_BYTES_MAX = 1 << 16;
/** The largest accepted message. A real query contains little more than one name. */
const MESSAGE_BYTES_MAX = 4096;

interface Caller extends Arrival {
  send(reply: Buffer): void;
  /** For TCP only: tracks how many of the connection's queries are being held. */
  countWaiting?(change: 1 | -1): void;
}

interface PendingQuery {
  readonly query: Query;
  readonly caller: Caller;
  /** How often the query has already waited for data. */
  readonly waits: number;
}

export class DnsServer {
  readonly #options: DnsOptions;
  readonly #responder: Responder;
  readonly #datagrams = new UdpSockets((message, from, socket) => this.#onDatagram(message, from, socket));
  #streams: Port | undefined;
  /** The held queries, keyed by consecutive ticket numbers. */
  readonly #waiting = new Map<number, PendingQuery>();
  #lastTicket = 0;
  #isClosed = false;

  private constructor(options: DnsOptions) {
    this.#options = options;
    const onResumed = (): void => Array.from(this.#waiting.keys()).forEach((ticket) => this.#retry(ticket));
    this.#responder = new Responder({ ...options, onResumed });
  }

  /** Throws `port-in-use` and `config-invalid`. */
  static async start(options: DnsOptions): Promise<DnsServer> {
    const server = new DnsServer(options);
    const { host, port } = parseAddress(options.address);
    try {
      const onConnection = (socket: Socket): void => server.#onConnection(socket);
      const protocol = { onConnection, connectionsMax: CONNECTIONS_MAX, lastAnswersMs: 0 };
      server.#streams = await openPort({ host, port }, protocol, { onError: options.onFault });
      await server.#datagrams.bind(port, host);
    } catch (thrown) {
      await server.close();
      throw listenError(thrown as NodeJS.ErrnoException, "the DNS", options.address);
    }
    return server;
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    this.#responder.close();
    await Promise.all([this.#datagrams.close(), this.#streams?.close()]);
  }

  #onDatagram(message: Buffer, { address, port }: RemoteInfo, socket: UdpSocket): void {
    if (port === 0) return; // A forged sender that cannot receive an answer.
    const send = (reply: Buffer): void => socket.send(reply, port, address);
    this.#onMessage(message, { transport: "datagram", client: unmapped(address), self: socket.address, send });
  }

  /** Reads messages from a TCP connection, where each is preceded by a two-byte length. */
  #onConnection(socket: Socket): void {
    const caller = callerAt(socket);
    let unparsed: Buffer = Buffer.alloc(0);
    socket.on("drain", () => socket.resume());
    socket.on("data", (bytes) => {
      unparsed = Buffer.concat([unparsed, bytes]);
      while (unparsed.length >= 2 && unparsed.length >= 2 + unparsed.readUInt16BE()) {
        const length = unparsed.readUInt16BE();
        const message = unparsed.subarray(2, 2 + length);
        unparsed = unparsed.subarray(2 + length);
        this.#onMessage(message, caller);
      }
      if (unparsed.length > MESSAGE_BYTES_MAX) socket.destroy();
    });
  }

  #onMessage(message: Buffer, caller: Caller): void {
    if (message.length < HEADER_BYTES || message.length > MESSAGE_BYTES_MAX) return;
    // The header's third byte starts with the response flag, followed by the four-bit opcode, which is 0 for a query.
    const isReply = (message.readUInt8(2) & 0x80) !== 0;
    if (isReply) return; // Answering a reply could loop forever.
    const isQuery = ((message.readUInt8(2) >> 3) & 0x0f) === 0;
    try {
      const { names } = this.#responder;
      names.catchUp();
      const query = isQuery ? readQuery(message) : undefined;
      if (query !== undefined) this.#answer({ query, caller, waits: 0 });
      else if (!names.isStalled()) caller.send(encodeBare(message, isQuery ? CODE.FORMERR : CODE.NOTIMP));
    } catch (thrown) {
      this.#options.onFault(thrown);
    }
  }

  /** Replies to a query or holds it. On a retry, `awaited` is the main thread's result, or null if the wait failed. */
  #answer(pending: PendingQuery, awaited?: NameAnswer): void {
    const { query, caller, waits } = pending;
    // Send nothing during a stall, because even an error would stop some resolvers from trying their next server.
    if (this.#responder.names.isStalled()) {
      // A query whose wait has failed is dropped. Any other is held until the stall ends.
      if (awaited !== null) this.#hold(pending);
      return;
    }
    const outcome = this.#responder.respond(query, caller, waits > WAITS_MAX ? null : awaited);
    if (typeof outcome !== "function") return caller.send(encodeReply(query, outcome));
    // The reply is not ready. `outcome` calls back when the query should be retried.
    const ticket = this.#hold({ query, caller, waits: waits + 1 });
    outcome(this.#retry.bind(this, ticket));
  }

  /** Holds a query and returns its ticket. Fails the query that is `WAITING_MAX` tickets older, if it is still held. */
  #hold(pending: PendingQuery): number {
    const ticket = ++this.#lastTicket;
    this.#waiting.set(ticket, pending);
    pending.caller.countWaiting?.(1);
    this.#retry(ticket - WAITING_MAX, null);
    return ticket;
  }

  /** Releases a held query and tries to answer it. Does nothing if the ticket has already been released. */
  #retry(ticket: number, awaited?: NameAnswer): void {
    const pending = this.#waiting.get(ticket);
    this.#waiting.delete(ticket);
    try {
      if (pending !== undefined && !this.#isClosed) this.#answer(pending, awaited);
    } catch (thrown) {
      this.#options.onFault(thrown);
    }
    pending?.caller.countWaiting?.(-1);
  }
}

/** Wraps a TCP connection. It stays open while any of its queries is held, even if the client has closed its side. */
function callerAt(socket: Socket): Caller {
  const { remoteAddress = "", localAddress } = socket;
  let waiting = 0;
  const endIfDone = (): void => {
    if (waiting === 0 && socket.readableEnded) socket.end();
  };
  socket.allowHalfOpen = true;
  socket.on("end", endIfDone);
  socket.setTimeout(IDLE_MS).on("timeout", () => (waiting === 0 ? socket.destroy() : socket.setTimeout(IDLE_MS)));
  return {
    countWaiting(change) {
      waiting += change;
      endIfDone();
    },
    transport: "stream",
    client: unmapped(remoteAddress),
    self: localAddress === undefined ? undefined : unmapped(localAddress),
    send(reply) {
      if (socket.destroyed) return;
      const head = Buffer.alloc(2);
      head.writeUInt16BE(reply.length);
      socket.write(Buffer.concat([head, reply]));
      if (socket.writableLength > UNREAD_BYTES_MAX) socket.pause();
    },
  };
}

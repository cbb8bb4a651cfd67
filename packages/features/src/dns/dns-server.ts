/**
 * Answers DNS queries over UDP and TCP on one port. The number of waiting queries is limited, each message may have one
 * question, and idle connections are closed. An answer that is too large for a datagram has the records that fit, and is
 * marked as truncated, so that the client can ask again over TCP.
 */
import type { RemoteInfo } from "node:dgram";
import type { Socket } from "node:net";
import { openPort, type Port } from "@patina/api";
import { AppError } from "@patina/base";
import { listenError, parseAddress, unmapped } from "@patina/system";
import { type Query, readQuery } from "./query.js";
import { CODE, encodeBare, encodeReply } from "./reply.js";
import { type Arrival, Responder, type ResponderOptions, type Wait } from "./responder.js";
import { type UdpSocket, UdpSockets } from "./udp-sockets.js";
import { HEADER_BYTES } from "./wire.js";

export interface DnsOptions extends ResponderOptions {
  readonly address: string;
  /** An internal error has cost an answer; the client asks again. */
  readonly onFault: (thrown: unknown) => void;
}

/** Queries that wait for a region or a host name. Further ones that would have to wait get SERVFAIL. */
const WAITING_MAX = 1024;
/** A name has two readings, each with two spellings, and then host names. A query that would wait more often gets SERVFAIL. */
const WAITS_MAX = 6;
const CONNECTIONS_MAX = 256;
const IDLE_MS = 5000;
/** Unread answers per connection. Beyond this nothing more is read from it until it times out. */
const UNREAD_BYTES_MAX = 1 << 16;
/** A query is a name and little more. */
const MESSAGE_BYTES_MAX = 4096;

interface Caller extends Arrival {
  send(reply: Buffer): void;
}

export class DnsServer {
  readonly #options: DnsOptions;
  readonly #responder: Responder;
  readonly #datagrams = new UdpSockets((message, from, socket) => this.#onDatagram(message, from, socket));
  #streams: Port | undefined;
  #waiting = 0;
  #isClosed = false;

  private constructor(options: DnsOptions) {
    this.#options = options;
    this.#responder = new Responder(options);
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

  /** Reads messages one after another, each after its length. */
  #onConnection(socket: Socket): void {
    const caller = callerAt(socket);
    let rest: Buffer = Buffer.alloc(0);
    socket.setTimeout(IDLE_MS, () => socket.destroy());
    socket.on("drain", () => socket.resume());
    socket.on("data", (bytes) => {
      rest = Buffer.concat([rest, bytes]);
      while (rest.length >= 2 && rest.length >= 2 + rest.readUInt16BE()) {
        const length = rest.readUInt16BE();
        const message = rest.subarray(2, 2 + length);
        rest = rest.subarray(2 + length);
        this.#onMessage(message, caller);
      }
      if (rest.length > MESSAGE_BYTES_MAX) socket.destroy();
    });
  }

  #onMessage(message: Buffer, caller: Caller): void {
    if (message.length < HEADER_BYTES || message.length > MESSAGE_BYTES_MAX) return;
    const isReply = (message.readUInt8(2) & 0x80) !== 0;
    if (isReply) return; // Answering a reply could loop forever.
    const isQuery = ((message.readUInt8(2) >> 3) & 0x0f) === 0;
    try {
      const query = isQuery ? readQuery(message) : undefined;
      if (query === undefined) caller.send(encodeBare(message, isQuery ? CODE.FORMERR : CODE.NOTIMP));
      else this.#answer(query, caller, 0);
    } catch (thrown) {
      this.#options.onFault(thrown);
    }
  }

  #answer(query: Query, caller: Caller, waits: number): void {
    const outcome = this.#responder.respond(query, caller);
    if (typeof outcome !== "function") return caller.send(encodeReply(query, outcome));
    const isWaiting = waits < WAITS_MAX && this.#wait(outcome, () => this.#answer(query, caller, waits + 1));
    if (!isWaiting) caller.send(encodeReply(query, { code: CODE.SERVFAIL }));
  }

  /** False if too many queries wait, here or in the view. */
  #wait(wait: Wait, again: () => void): boolean {
    if (this.#waiting >= WAITING_MAX) return false;
    this.#waiting++;
    try {
      wait(() => {
        this.#waiting--;
        try {
          if (!this.#isClosed) again();
        } catch (thrown) {
          this.#options.onFault(thrown);
        }
      });
      return true;
    } catch (thrown) {
      this.#waiting--;
      if (thrown instanceof AppError) return false;
      throw thrown;
    }
  }
}

function callerAt(socket: Socket): Caller {
  const { remoteAddress = "", localAddress } = socket;
  return {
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

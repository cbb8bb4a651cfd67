/**
 * Answers DNS queries over UDP and TCP on one port. The number of concurrent queries is limited, each message may have one
 * question, and idle connections are closed. An answer that is too large for a datagram has the records that fit, and is
 * marked as truncated, so that the client can ask again over TCP.
 */
import type { RemoteInfo } from "node:dgram";
import type { Socket } from "node:net";
import { openPort, type Port } from "@patina/api";
import { AppError, Rng } from "@patina/base";
import type { Placement, ResolveOptions } from "@patina/router";
import { listenError, newSeed, parseAddress } from "@patina/system";
import * as dns from "dns-packet";
import {
  type Asked,
  type DnsConfig,
  type Endpoint,
  endpointsOf,
  EVERYWHERE,
  type KnownNames,
  optionsFor,
  parseName,
} from "./answer.js";
import { addressType, ofType, type Order, select, stableOrder } from "./selection.js";
import { Turns } from "./turns.js";
import { HostNames, type Lookup } from "./host-names.js";
import {
  addresses,
  apex,
  datagramMax,
  encodeBare,
  encodeReply,
  optIn,
  type Reply,
  services,
  STREAM_BYTES,
  withAuthority,
} from "./reply.js";
import { type UdpSocket, UdpSockets } from "./udp-sockets.js";

export interface DnsOptions {
  readonly address: string;
  readonly config: DnsConfig;
  readonly resolve: (app: string, options: ResolveOptions) => Promise<Placement>;
  readonly names: KnownNames;
  readonly isOff: () => boolean;
  /** An answer had no room for so many machines. Another one is likely to have them. */
  readonly onLeftOut: (machines: number) => void;
  /** Looks up the machines that are registered by host name; by default with this machine's resolver. */
  readonly lookup?: Lookup;
  /** An internal error has cost an answer; the client asks again. */
  readonly onFault: (thrown: unknown) => void;
}

/** Concurrent queries. Further ones get no answer, and their resolver asks again. */
const QUESTIONS_MAX = 1024;
const CONNECTIONS_MAX = 256;
const IDLE_MS = 5000;
/** Unread answers per connection. Beyond this nothing more is read from it until it times out. */
const UNREAD_BYTES_MAX = 1 << 16;
/** A query is a name and little more. */
const MESSAGE_BYTES_MAX = 4096;

/** How a query has arrived. */
interface Arrival {
  readonly transport: "datagram" | "stream";
  readonly client: string;
  /** The address that was asked, if it is known. */
  readonly self: string | undefined;
}

export class DnsServer {
  readonly #options: DnsOptions;
  readonly #datagrams: UdpSockets;
  readonly #turns = new Turns(new Rng(newSeed()));
  readonly #hosts: HostNames;
  #streams: Port | undefined;
  #underWay = 0;
  #isClosed = false;

  private constructor(options: DnsOptions) {
    this.#options = options;
    const { domain, ttlSeconds } = options.config;
    const { lookup } = options;
    this.#hosts = new HostNames({ domain, keepMs: ttlSeconds * 1000, ...(lookup === undefined ? {} : { lookup }) });
    this.#datagrams = new UdpSockets((message, from, socket) => {
      this.#onDatagram(message, from, socket).catch(options.onFault);
    });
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
    await Promise.all([this.#datagrams.close(), this.#streams?.close()]);
  }

  async #onDatagram(message: Buffer, { address, port }: RemoteInfo, socket: UdpSocket): Promise<void> {
    if (port === 0) return; // A forged sender that cannot receive an answer.
    const reply = await this.#answer(message, {
      transport: "datagram",
      client: unmapped(address),
      self: socket.address,
    });
    if (reply !== undefined && !this.#isClosed) socket.send(reply, port, address);
  }

  /** Reads messages one after another, each after its length. */
  #onConnection(socket: Socket): void {
    let rest: Buffer = Buffer.alloc(0);
    socket.setTimeout(IDLE_MS, () => socket.destroy());
    socket.on("drain", () => socket.resume());
    socket.on("data", (bytes) => {
      rest = Buffer.concat([rest, bytes]);
      while (rest.length >= 2 && rest.length >= 2 + rest.readUInt16BE()) {
        const length = rest.readUInt16BE();
        const message = rest.subarray(2, 2 + length);
        rest = rest.subarray(2 + length);
        this.#onMessage(message, socket).catch(this.#options.onFault);
      }
      if (rest.length > MESSAGE_BYTES_MAX) socket.destroy();
    });
  }

  async #onMessage(message: Buffer, socket: Socket): Promise<void> {
    const { remoteAddress = "", localAddress } = socket;
    const self = localAddress === undefined ? undefined : unmapped(localAddress);
    const reply = await this.#answer(message, { transport: "stream", client: unmapped(remoteAddress), self });
    if (reply === undefined || socket.destroyed) return;
    const head = Buffer.alloc(2);
    head.writeUInt16BE(reply.length);
    socket.write(Buffer.concat([head, reply]));
    if (socket.writableLength > UNREAD_BYTES_MAX) socket.pause();
  }

  /** The reply's bytes; undefined if the message gets no reply. */
  async #answer(message: Buffer, arrival: Arrival): Promise<Buffer | undefined> {
    if (message.length < 12 || message.length > MESSAGE_BYTES_MAX || this.#underWay >= QUESTIONS_MAX) return undefined;
    const id = message.readUInt16BE();
    const isReply = (message.readUInt8(2) & 0x80) !== 0;
    if (isReply) return undefined; // Answering a reply could loop forever.
    if (((message.readUInt8(2) >> 3) & 0x0f) !== 0) return encodeBare(id, "NOTIMP");
    this.#underWay++;
    try {
      const query = dns.decode(message);
      const reply = withAuthority(await this.#reply(query, arrival), this.#options.config);
      return encodeReply(query, reply, arrival.transport === "stream" ? STREAM_BYTES : datagramMax(query));
    } catch (thrown) {
      // The message is invalid, or has a name that cannot be encoded again. The client gets an error.
      return encodeBare(id, thrown instanceof AppError ? "SERVFAIL" : "FORMERR");
    } finally {
      this.#underWay--;
    }
  }

  async #reply(query: dns.DecodedPacket, arrival: Arrival): Promise<Reply> {
    const { config, names, isOff } = this.#options;
    const [question, ...more] = query.questions ?? [];
    if (question === undefined || more.length > 0) return { code: "FORMERR", answers: [] };
    if ((optIn(query)?.ednsVersion ?? 0) > 0) return { code: "BADVERS", answers: [] };
    const isInternet = question.class === undefined || question.class === "IN" || question.class === "ANY";
    if (isOff() || !isInternet) return { code: "REFUSED", answers: [] };
    const asked = parseName(question.name, config.domain, names);
    switch (asked.kind) {
      case "foreign":
        return { code: "REFUSED", answers: [] };
      case "apex":
        return { code: "NOERROR", answers: apex(question, config, arrival.self) };
      case "nothing":
        return { code: "NXDOMAIN", answers: [] };
      case "address":
        return { code: "NOERROR", answers: addresses(question, [asked.endpoint], config) };
      case "app":
        return this.#replyOfApp(question, asked, arrival);
    }
  }

  async #replyOfApp(question: dns.Question, asked: Extract<Asked, { kind: "app" }>, arrival: Arrival): Promise<Reply> {
    const { config, resolve, names } = this.#options;
    const placement = await resolve(asked.app, optionsFor(asked));
    // The named region has answered that it does not have the app, whether or not others do.
    const elsewhere = asked.region !== undefined && placement.missing.every(({ region }) => region !== asked.region);
    // Names exist below a region's name, so it exists as well, without records (RFC 8020).
    const isRegion = asked.region === undefined && (names.hasRegion(asked.app) || asked.app === EVERYWHERE);
    if (placement.result === "absent") return { code: isRegion ? "NOERROR" : "NXDOMAIN", answers: [] };
    if (placement.result === "unknown") return { code: elsewhere ? "NXDOMAIN" : "SERVFAIL", answers: [] };
    const endpoints = endpointsOf(placement, config.rules, asked.isEverywhere);
    const isSilent = endpoints.length === 0 && placement.regions.every(({ source }) => source === "index");
    if (isSilent) return { code: "SERVFAIL", answers: [] };
    return this.#records(question, asked.app, endpoints, arrival);
  }

  async #records(
    question: dns.Question,
    app: string,
    endpoints: readonly Endpoint[],
    arrival: Arrival,
  ): Promise<Reply> {
    const { config } = this.#options;
    // Clients ask for A and AAAA in pairs, and again over TCP after a truncated answer. Each series has turns of its own.
    const turns = this.#turns.of(`${arrival.transport} ${question.type} ${app}`);
    if (question.type === "SRV") {
      const share = this.#select(question, endpoints, stableOrder(arrival.client));
      const reorder = (answers: readonly dns.Answer[]): dns.Answer[] => turns.shuffle(answers).sort(byPriority);
      const { additionals = [], ...reply } = services(question, share, config);
      return { ...reply, additionals: [...additionals, ...(await this.#addressesOfNames(share))], reorder };
    }
    const addressed = await this.#hosts.addressed(endpoints);
    // The names have no address at the moment. An empty answer would say that they never have.
    if (addressed.length === 0 && endpoints.length > 0) return { code: "SERVFAIL", answers: [] };
    const selected = this.#select(question, addressed, (listed) => turns.shuffle(listed));
    return { code: "NOERROR", answers: addresses(question, selected, config) };
  }

  /** A proxy whose only resolver is this server cannot look up the targets that are host names. */
  async #addressesOfNames(endpoints: readonly Endpoint[]): Promise<dns.Answer[]> {
    const { ttlSeconds: ttl } = this.#options.config;
    const byName = new Map(endpoints.filter(({ family }) => family === "name").map((it) => [it.host, it]));
    const records = [...byName].map(async ([name, endpoint]) => {
      const addressed = await this.#hosts.addressed([endpoint]);
      return addressed.map(({ host, family }): dns.Answer => ({ type: addressType(family), name, ttl, data: host }));
    });
    return (await Promise.all(records)).flat();
  }

  #select({ type }: dns.Question, endpoints: readonly Endpoint[], order: Order): Endpoint[] {
    const wanted = ofType(type, endpoints);
    const selected = select(wanted, this.#options.config.recordsMax, order);
    if (selected.length < wanted.length) this.#options.onLeftOut(wanted.length - selected.length);
    return selected;
  }
}

function byPriority(a: dns.Answer, b: dns.Answer): number {
  return a.type === "SRV" && b.type === "SRV" ? (a.data.priority ?? 0) - (b.data.priority ?? 0) : 0;
}

/** A socket for both families reports IPv4 addresses in IPv6's form. */
function unmapped(address: string): string {
  return address.replace(/^::ffff:/, "");
}

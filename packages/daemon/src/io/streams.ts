/**
 * Opens and accepts the _streams_ over which members replicate their changes. A stream is a WebSocket that carries
 * frames in order, either in plaintext or over mutually authenticated TLS. `AgentDriver` refers to each stream by a
 * string id, and receives its events through `StreamEvents`. The same port also answers plain HTTP requests for the
 * time and for the cluster's generation.
 */
import { createServer, type IncomingMessage, type RequestListener, type Server } from "node:http";
import { createServer as createSecureServer, type Server as SecureServer } from "node:https";
import { connect, type Socket } from "node:net";
import type { Duplex } from "node:stream";
import type { X509Certificate } from "node:crypto";
import { TLSSocket } from "node:tls";
import { type ClusterId, messageOf, type NodeId } from "@patina/base";
import { type Credentials, dialRefusalOf, MemberTls, refusalOf } from "@patina/security";
import { type ClientOptions, type RawData, WebSocket, WebSocketServer } from "ws";
import { everySeconds, listenError, parseAddress, type Stop, unmapped } from "@patina/system";
import { GENERATION_HEADER, GENERATION_PATH, generationHeaderOf } from "./generation-question.js";
import { KeepAlive, type KeepAliveLimits } from "./keep-alive.js";
import { TIME_HEADER } from "./time-question.js";

/**
 * The limit is larger than any valid frame. A batch of changes stays far below it, unless it is one very large change.
 */
const FRAME_BYTES_MAX = 32 << 20;
/** This timeout can be short, because the other host's kernel accepts a TCP connection however busy that host is. */
const CONNECT_TIMEOUT_MS = 3000;
/**
 * This timeout is long, because a busy host may have dozens of handshakes to do, and a retry would only add to them.
 */
const HANDSHAKE_TIMEOUT_MS = 20_000;
/** The HTTP status that tells a connecting member that it has been revoked. */
const REVOKED = 410;
export interface PingLimits extends KeepAliveLimits {
  /** Calls `tick` once per unit of time, until it is stopped. */
  readonly eachUnit: (tick: () => void) => Stop;
}

const defaultPings: PingLimits = {
  eachUnit: (tick) => everySeconds(1, tick),
  silentUnits: 3,
  unansweredMax: 3,
  idlePingsPerUnit: 1,
};
/** The limit is higher than the largest cluster needs. Further connections are closed immediately. */
const CONNECTIONS_MAX = 16_384;
const FRAMES = {
  maxPayload: FRAME_BYTES_MAX,
  perMessageDeflate: false,
  /**
   * One frame per turn of the event loop. Otherwise timers, datagrams and writes would wait for the dozens of frames that one
   * read can bring.
   */
  allowSynchronousEvents: false,
  /**
   * The timeout is short, because a member is dialled again only after its old stream has closed, and an unreachable
   * member never confirms the close.
   */
  closeTimeout: 1000,
} as const;

/** Clients mask frames to keep proxies from misreading them (RFC 6455, 10.3). TLS already hides frames from proxies. */
const noMask = (mask: Buffer): void => void mask.fill(0);

export interface StreamEvents {
  /** `node` is the member that the other end's certificate names. */
  readonly onOpened: (stream: string, direction: "in" | "out", node: NodeId | undefined) => void;
  readonly onFrame: (stream: string, bytes: Uint8Array) => void;
  readonly onFlushed: (stream: string, bytes: number) => void;
  /** `isRefused` is true if nothing listens at the address. */
  readonly onClosed: (stream: string, reason: string, isRefused: boolean) => void;
  /** Is called if one end has rejected the other end's certificate, or has received no certificate. */
  readonly onRefused: (from: string, reason: string) => void;
  /** Returns the value of `TIME_HEADER`, for a member that asks for the time. */
  readonly tellTime?: (() => string) | undefined;
  /** The cluster's name and generation, for a new agent that asks for the generation. */
  readonly cluster?: ClusterId;
}

export class Streams {
  readonly #listener: Server | SecureServer;
  readonly #upgrades = new WebSocketServer({ noServer: true, ...FRAMES });
  readonly #memberTls: MemberTls | undefined;
  readonly #events: StreamEvents;
  readonly #sockets = new Map<string, WebSocket>();
  readonly #keepAlives = new Map<WebSocket, KeepAlive>();
  /** The other ends' certificates. */
  readonly #certificates = new Map<WebSocket, X509Certificate>();
  /** Addresses whose last connection was accepted. Beyond `CONNECTIONS_MAX`, the oldest is forgotten. */
  readonly #acceptingAddresses = new Set<string>();
  readonly #stopPinging: Stop;
  #incomingCount = 0;
  /** True once a member with a valid certificate has responded that this node is revoked. */
  isShutOut = false;
  /** The factor by which an overloaded host pings less often, and waits longer for the replies. */
  slowdown = 1;
  #unitsSincePingCheck = 0;

  private constructor(
    listener: Server | SecureServer,
    memberTls: MemberTls | undefined,
    events: StreamEvents,
    pings: PingLimits,
  ) {
    this.#listener = listener;
    this.#memberTls = memberTls;
    this.#events = events;
    this.#stopPinging = pings.eachUnit(() => this.#pingSilent(pings));
    listener.on("upgrade", (request, socket, head) => this.#accept(request, socket, head));
    listener.on("tlsClientError", (thrown: NodeJS.ErrnoException, socket: TLSSocket) => {
      events.onRefused(addressOf(socket), refusalOf(thrown, socket));
    });
  }

  /** Listens; without `credentials`, in plaintext. Throws `port-in-use` or `config-invalid`. */
  static async open(
    address: string,
    events: StreamEvents,
    credentials?: Credentials,
    pings = defaultPings,
  ): Promise<Streams> {
    const { host, port } = parseAddress(address);
    const memberTls = credentials === undefined ? undefined : new MemberTls(credentials);
    const listener = createListener(memberTls, events);
    listener.maxConnections = CONNECTIONS_MAX;
    await new Promise<void>((resolve, reject) => {
      listener.once("error", (thrown) => reject(listenError(thrown, "gossip", address)));
      listener.listen(port, host, resolve);
    });
    return new Streams(listener, memberTls, events, pings);
  }

  /**
   * Opens a stream to `address`. The other end must have the certificate of `node`, or of any member if `node` is
   * undefined. An invalid address is reported through `onClosed`, like an address at which nothing listens.
   */
  dial(stream: string, node: NodeId | undefined, address: string): void {
    try {
      this.#dial(stream, node, address);
    } catch (thrown) {
      setImmediate(() => this.#events.onClosed(stream, messageOf(thrown), false));
    }
  }

  #dial(stream: string, node: NodeId | undefined, address: string): void {
    const options: ClientOptions = { ...FRAMES, handshakeTimeout: HANDSHAKE_TIMEOUT_MS };
    const memberTls = this.#memberTls;
    if (memberTls === undefined) {
      const createConnection = () => this.#watch(address, connect(parseAddress(address)));
      return this.#adopt(stream, new WebSocket(`ws://${address}/`, { ...options, createConnection }), () => undefined);
    }
    let tlsSocket: TLSSocket | undefined;
    const createConnection = () =>
      (tlsSocket = this.#watch(address, memberTls.dial({ ...parseAddress(address), node })));
    const socket = new WebSocket(`wss://${address}/`, { ...options, createConnection, generateMask: noMask });
    socket.on("error", (thrown) => {
      const refused = dialRefusalOf(thrown, tlsSocket);
      if (refused !== undefined) this.#events.onRefused(address, refused);
    });
    socket.on("unexpected-response", (_request, { statusCode }) => {
      this.isShutOut ||= statusCode === REVOKED;
      socket.terminate();
    });
    this.#adopt(stream, socket, () => node ?? memberAt(memberTls, tlsSocket));
    socket.on("open", () => this.#noteCertificate(socket, tlsSocket));
  }

  /**
   * Whether the host accepted the last TCP connection to it. That needs only small packets, and no work by its agent.
   */
  accepts(address: string): boolean {
    return this.#acceptingAddresses.has(address);
  }

  /** Records for `accepts` whether this socket connects, and applies the connect timeout. */
  #watch<T extends Socket>(address: string, socket: T): T {
    const onFailed = (): boolean => this.#acceptingAddresses.delete(address);
    socket.once("close", onFailed).once("connect", () => {
      socket.off("close", onFailed);
      this.#acceptingAddresses.add(address);
      const [oldest = ""] = this.#acceptingAddresses;
      if (this.#acceptingAddresses.size > CONNECTIONS_MAX) this.#acceptingAddresses.delete(oldest);
    });
    return limitConnecting(socket);
  }

  send(stream: string, bytes: Uint8Array): void {
    const socket = this.#sockets.get(stream);
    if (socket?.readyState !== WebSocket.OPEN) return; // The stream is closing: `onClosed` follows, and the frame is lost.
    socket.send(bytes, () => this.#events.onFlushed(stream, bytes.length));
  }

  close(stream: string): void {
    this.#sockets.get(stream)?.close();
  }

  /**
   * Uses these credentials for new streams. An open stream is closed only if none of the new CAs has signed the other
   * end's certificate.
   */
  replaceCredentials(credentials: Credentials): void {
    const memberTls = this.#memberTls;
    if (memberTls === undefined || !("setSecureContext" in this.#listener)) return;
    const haveAuthoritiesChanged = memberTls.replace(credentials);
    this.#listener.setSecureContext(memberTls.serverOptions());
    if (!haveAuthoritiesChanged) return;
    for (const [socket, certificate] of this.#certificates) if (!memberTls.isTrusted(certificate)) socket.close();
  }

  /**
   * Terminates the streams of these revoked members immediately, because an orderly close would still accept their
   * frames.
   */
  shutOut(nodes: readonly NodeId[]): void {
    this.#memberTls?.setRevoked(nodes);
    for (const [socket, certificate] of this.#certificates)
      if (this.#memberTls?.isRevoked(certificate)) socket.terminate();
  }

  async stop(): Promise<void> {
    this.#stopPinging();
    for (const socket of this.#sockets.values()) socket.terminate();
    this.#listener.closeAllConnections();
    await new Promise<void>((resolve) => this.#listener.close(() => resolve()));
  }

  /** Authenticates an incoming connection, and upgrades it to a stream. In plaintext, any connection is accepted. */
  #accept(request: IncomingMessage, socket: Duplex, head: Buffer): void {
    const admitted = this.#memberTls?.authenticate(socket) ?? { node: undefined };
    if ("refused" in admitted) {
      this.#events.onRefused(addressOf(request.socket), admitted.refused);
      socket.on("error", () => undefined); // The client may be gone before it reads the answer.
      const status = admitted.refused === "revoked" ? `${REVOKED} Gone` : "403 Forbidden";
      socket.end(`HTTP/1.1 ${status}\r\nConnection: close\r\n\r\n`, () => socket.destroy());
      return;
    }
    this.#upgrades.handleUpgrade(request, socket, head, (accepted) => {
      const stream = `in-${++this.#incomingCount}`;
      this.#keepAlives.set(accepted, new KeepAlive(request.socket));
      this.#adopt(stream, accepted, () => admitted.node);
      this.#noteCertificate(accepted, socket);
      this.#events.onOpened(stream, "in", admitted.node);
    });
  }

  /**
   * Remembers the peer's certificate, so that the stream can be closed if its member is revoked or its CA is removed.
   */
  #noteCertificate(socket: WebSocket, tlsSocket: Duplex | undefined): void {
    const certificate = tlsSocket instanceof TLSSocket ? tlsSocket.getPeerX509Certificate() : undefined;
    if (certificate === undefined) return;
    this.#certificates.set(socket, certificate);
    if (this.#memberTls?.isRevoked(certificate)) socket.terminate(); // The revocation arrived after the handshake.
  }

  #pingSilent(limits: KeepAliveLimits): void {
    if (++this.#unitsSincePingCheck < this.slowdown) return;
    this.#unitsSincePingCheck = 0;
    for (const [socket, keepAlive] of this.#keepAlives) {
      if (socket.readyState !== WebSocket.OPEN) continue;
      const due = keepAlive.tick(limits, this.#keepAlives.size);
      if (due === "close") socket.terminate();
      else if (due === "ping") socket.ping();
    }
  }

  /** Registers a WebSocket under its stream id, and forwards its events to `StreamEvents`. */
  #adopt(stream: string, socket: WebSocket, authenticatedNode: () => NodeId | undefined): void {
    this.#sockets.set(stream, socket);
    let reason = "closed";
    let isRefused = false;
    // Does not fire for an accepted stream, which is already open.
    socket.on("open", () => this.#events.onOpened(stream, "out", authenticatedNode()));
    socket.on("upgrade", (response) => this.#keepAlives.set(socket, new KeepAlive(response.socket)));
    socket.on("message", (data: RawData) => this.#events.onFrame(stream, data as Buffer));
    socket.on("error", (thrown: NodeJS.ErrnoException) => {
      reason = messageOf(thrown); // The "close" event follows and reports the reason.
      isRefused = thrown.code === "ECONNREFUSED";
    });
    socket.on("close", () => {
      this.#sockets.delete(stream);
      this.#keepAlives.delete(socket);
      this.#certificates.delete(socket);
      this.#events.onClosed(stream, reason, isRefused);
    });
  }
}

function limitConnecting<T extends Socket>(socket: T): T {
  const giveUp = (): void => void (socket.connecting && socket.destroy(new Error("the connection timed out")));
  // After the process has stalled, Node runs timers before it learns that the connection was accepted long ago.
  // `setImmediate` lets it handle that event first.
  const timer = setTimeout(() => setImmediate(giveUp), CONNECT_TIMEOUT_MS);
  for (const event of ["connect", "close"]) socket.once(event, () => clearTimeout(timer));
  return socket;
}

function memberAt(memberTls: MemberTls, socket: TLSSocket | undefined): NodeId | undefined {
  const admitted = socket === undefined ? undefined : memberTls.authenticate(socket);
  return admitted !== undefined && "node" in admitted ? admitted.node : undefined;
}

function createListener(memberTls: MemberTls | undefined, { tellTime, cluster }: StreamEvents): Server | SecureServer {
  /** This port serves only streams, the time and the generation. */
  const answer: RequestListener = ({ url }, response) => {
    if (url === "/time" && tellTime !== undefined)
      response.writeHead(204, { connection: "close", [TIME_HEADER]: tellTime() }).end();
    else if (url === GENERATION_PATH && cluster !== undefined)
      response.writeHead(204, { connection: "close", [GENERATION_HEADER]: generationHeaderOf(cluster) }).end();
    else response.writeHead(426, { connection: "close" }).end();
  };
  const limits = { headersTimeout: HANDSHAKE_TIMEOUT_MS, requestTimeout: HANDSHAKE_TIMEOUT_MS };
  if (memberTls === undefined) return createServer(limits, answer);
  const options = { ...memberTls.serverOptions(), ...limits, handshakeTimeout: HANDSHAKE_TIMEOUT_MS };
  return createSecureServer(options, answer);
}

function addressOf({ remoteAddress, remotePort }: Socket): string {
  return remoteAddress === undefined ? "a peer that is gone" : `${unmapped(remoteAddress)}:${remotePort}`;
}

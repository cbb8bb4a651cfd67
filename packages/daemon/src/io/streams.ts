/** Streams between members: ordered frames over WebSockets, in plaintext or over mutually authenticated TLS. */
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
import { Silence, type SilenceLimits } from "./silence.js";
import { TIME_HEADER } from "./time-question.js";

/** Larger than any frame: a batch of changes stays far below this, unless it is one very large change. */
const FRAME_BYTES_MAX = 32 << 20;
/** The other host's kernel accepts a connection, however busy that host is. */
const CONNECT_TIMEOUT_MS = 3000;
/** A busy host needs long for the handshakes of dozens of members. Giving up would only add the work of a repetition. */
const HANDSHAKE_TIMEOUT_MS = 20_000;
/** The status that tells a member of its own revocation. */
const REVOKED = 410;
export interface PingLimits extends SilenceLimits {
  /** Calls back once for each unit of time. */
  readonly eachUnit: (look: () => void) => Stop;
}

const defaultPings: PingLimits = {
  eachUnit: (look) => everySeconds(1, look),
  silentUnits: 3,
  unansweredMax: 3,
  idlePingsPerUnit: 1,
};
/** More than the largest cluster opens. Further connections are closed at once. */
const CONNECTIONS_MAX = 16_384;
const FRAMES = {
  maxPayload: FRAME_BYTES_MAX,
  perMessageDeflate: false,
  /**
   * One frame per turn of the event loop. Otherwise timers, datagrams and writes would wait for the dozens of frames that one
   * read can bring.
   */
  allowSynchronousEvents: false,
  /** Short, because a member is dialed again only after its old stream is closed, and an unreachable one never confirms that. */
  closeTimeout: 1000,
} as const;

/** Clients mask frames to keep proxies from misreading them (RFC 6455, 10.3). TLS already hides frames from proxies. */
const noMask = (mask: Buffer): void => void mask.fill(0);

export interface StreamEvents {
  /** `node` is the member that the other end's certificate names. */
  readonly onOpened: (stream: string, direction: "in" | "out", node: NodeId | undefined) => void;
  readonly onFrame: (stream: string, bytes: Uint8Array) => void;
  readonly onFlushed: (stream: string, bytes: number) => void;
  /** `isRefused`: nothing listens at the address. */
  readonly onClosed: (stream: string, reason: string, isRefused: boolean) => void;
  /** One end refused the other's certificate, or found none. */
  readonly onRefused: (from: string, reason: string) => void;
  /** The value of `TIME_HEADER`. */
  readonly tellTime?: (() => string) | undefined;
  /** The cluster whose generation a new agent is told. */
  readonly cluster?: ClusterId;
}

export class Streams {
  readonly #listener: Server | SecureServer;
  readonly #upgrades = new WebSocketServer({ noServer: true, ...FRAMES });
  readonly #memberTls: MemberTls | undefined;
  readonly #events: StreamEvents;
  readonly #sockets = new Map<string, WebSocket>();
  readonly #silences = new Map<WebSocket, Silence>();
  /** The other ends' certificates. */
  readonly #certificates = new Map<WebSocket, X509Certificate>();
  /** Addresses whose last connection was accepted. Beyond `CONNECTIONS_MAX`, the oldest is forgotten. */
  readonly #accepting = new Set<string>();
  readonly #stopPinging: Stop;
  #accepted = 0;
  /** A member with a valid certificate has said that this node is revoked. */
  isShutOut = false;
  /** An overloaded host pings so many times less often, and waits longer for the answers. */
  slowdown = 1;
  #units = 0;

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
   * `node` is the member whose certificate is required; undefined accepts any member. An unusable address closes the stream,
   * like an address without a listener.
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
    let secured: TLSSocket | undefined;
    const createConnection = () => (secured = this.#watch(address, memberTls.dial({ ...parseAddress(address), node })));
    const socket = new WebSocket(`wss://${address}/`, { ...options, createConnection, generateMask: noMask });
    socket.on("error", (thrown) => {
      const refused = dialRefusalOf(thrown, secured);
      if (refused !== undefined) this.#events.onRefused(address, refused);
    });
    socket.on("unexpected-response", (_request, { statusCode }) => {
      this.isShutOut ||= statusCode === REVOKED;
      socket.terminate();
    });
    this.#adopt(stream, socket, () => node ?? memberAt(memberTls, secured));
    socket.on("open", () => this.#noteCertificate(socket, secured));
  }

  /** Whether the host accepted the last connection to it. That takes only small packets, and no work of its agent. */
  accepts(address: string): boolean {
    return this.#accepting.has(address);
  }

  #watch<T extends Socket>(address: string, socket: T): T {
    const onFailed = (): boolean => this.#accepting.delete(address);
    socket.once("close", onFailed).once("connect", () => {
      socket.off("close", onFailed);
      const [oldest = ""] = this.#accepting.add(address);
      if (this.#accepting.size > CONNECTIONS_MAX) this.#accepting.delete(oldest);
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
   * Applies to new streams. An open stream closes only when no authority in `credentials` has signed the other end's
   * certificate.
   */
  replaceCredentials(credentials: Credentials): void {
    const memberTls = this.#memberTls;
    if (memberTls === undefined || !("setSecureContext" in this.#listener)) return;
    const haveAuthoritiesChanged = memberTls.replace(credentials);
    this.#listener.setSecureContext(memberTls.serverOptions());
    if (!haveAuthoritiesChanged) return;
    for (const [socket, certificate] of this.#certificates) if (!memberTls.isTrusted(certificate)) socket.close();
  }

  /** Cuts the streams of these members at once: an orderly close would still take their frames. */
  shutOut(nodes: readonly NodeId[]): void {
    this.#memberTls?.shutOut(nodes);
    for (const [socket, certificate] of this.#certificates)
      if (this.#memberTls?.isRevoked(certificate)) socket.terminate();
  }

  async stop(): Promise<void> {
    this.#stopPinging();
    for (const socket of this.#sockets.values()) socket.terminate();
    this.#listener.closeAllConnections();
    await new Promise<void>((resolve) => this.#listener.close(() => resolve()));
  }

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
      const stream = `in-${++this.#accepted}`;
      this.#silences.set(accepted, new Silence(request.socket));
      this.#adopt(stream, accepted, () => admitted.node);
      this.#noteCertificate(accepted, socket);
      this.#events.onOpened(stream, "in", admitted.node);
    });
  }

  #noteCertificate(socket: WebSocket, secured: Duplex | undefined): void {
    const certificate = secured instanceof TLSSocket ? secured.getPeerX509Certificate() : undefined;
    if (certificate === undefined) return;
    this.#certificates.set(socket, certificate);
    if (this.#memberTls?.isRevoked(certificate)) socket.terminate(); // The revocation arrived after the handshake.
  }

  #pingSilent(limits: SilenceLimits): void {
    if (++this.#units < this.slowdown) return;
    this.#units = 0;
    for (const [socket, silence] of this.#silences) {
      if (socket.readyState !== WebSocket.OPEN) continue;
      const due = silence.look(limits, this.#silences.size);
      if (due === "close") socket.terminate();
      else if (due === "ping") socket.ping();
    }
  }

  #adopt(stream: string, socket: WebSocket, proven: () => NodeId | undefined): void {
    this.#sockets.set(stream, socket);
    let reason = "closed";
    let isRefused = false;
    // Does not fire for an accepted stream, which is already open.
    socket.on("open", () => this.#events.onOpened(stream, "out", proven()));
    socket.on("upgrade", (response) => this.#silences.set(socket, new Silence(response.socket)));
    socket.on("message", (data: RawData) => this.#events.onFrame(stream, data as Buffer));
    socket.on("error", (thrown: NodeJS.ErrnoException) => {
      reason = messageOf(thrown); // The "close" event follows and reports the reason.
      isRefused = thrown.code === "ECONNREFUSED";
    });
    socket.on("close", () => {
      this.#sockets.delete(stream);
      this.#silences.delete(socket);
      this.#certificates.delete(socket);
      this.#events.onClosed(stream, reason, isRefused);
    });
  }
}

function limitConnecting<T extends Socket>(socket: T): T {
  const giveUp = (): void => void (socket.connecting && socket.destroy(new Error("the connection timed out")));
  // After a stall, Node runs timers before it learns that the connection was accepted long ago.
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

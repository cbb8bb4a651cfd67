/**
 * Opens and accepts the _streams_ over which members replicate their changes. A stream is a WebSocket that carries
 * frames in order, either in plaintext or over mutually authenticated TLS. `AgentDriver` refers to each stream by a
 * string id, and receives its events through `StreamEvents`.
 *
 * 1. A stream begins with `dial`, or with `#accept`, which gives it an id such as `in-7`.
 * 2. `#register` forwards its events: `onOpened` after the handshake, and then `onFrame` for each message.
 * 3. It ends with `onClosed`: if either end closes it, pings go unanswered, or the peer is no longer trusted.
 */
import type { IncomingMessage, Server } from "node:http";
import type { Server as SecureServer } from "node:https";
import { connect } from "node:net";
import type { TLSSocket } from "node:tls";
import { messageOf, type NodeId } from "@patina/base";
import { type Credentials, dialRefusalOf, type MemberTls, type Peer } from "@patina/security";
import { type ClientOptions, type RawData, WebSocket, WebSocketServer } from "ws";
import { listenError, parseAddress } from "@patina/system";
import {
  CONNECTIONS_MAX,
  createGossipServer,
  type GossipAnswers,
  HANDSHAKE_TIMEOUT_MS,
  REVOKED,
} from "./gossip-server.ts";
import { ConnectAttempts } from "./connect-attempts.ts";
import type { InputQueue } from "./input-queue.ts";
import { defaultPings, type PingLimits, StreamPinger } from "./stream-pinger.ts";

/**
 * The limit is larger than any valid frame. A batch of changes stays far below it, unless it is one very large change.
 */
const FRAME_BYTES_MAX = 32 << 20;
const FRAME_OPTIONS = {
  maxPayload: FRAME_BYTES_MAX,
  perMessageDeflate: false,
  /**
   * All frames of a read reach the input queue at once, which does its own yielding. With one frame per turn of the
   * event loop, a replica whose turns take 60 ms could receive only 16 frames a second from each peer.
   */
  allowSynchronousEvents: true,
  /**
   * The timeout is short, because a member is dialled again only after its old stream has closed, and an unreachable
   * member never confirms the close.
   */
  closeTimeout: 1000,
} as const;
const DIAL_OPTIONS: ClientOptions = { ...FRAME_OPTIONS, handshakeTimeout: HANDSHAKE_TIMEOUT_MS };

/** Clients mask frames to keep proxies from misreading them (RFC 6455, 10.3). TLS already hides frames from proxies. */
const noMask = (mask: Buffer): void => void mask.fill(0);

export interface StreamEvents extends GossipAnswers {
  /** `node` is the member that the other end's certificate names. */
  readonly onOpened: (stream: string, direction: "in" | "out", node: NodeId | undefined) => void;
  readonly onFrame: (stream: string, bytes: Uint8Array) => void;
  /** A stream is not read while too many frames are waiting here, so that TCP slows its sender down. */
  readonly backlog?: Pick<InputQueue, "isCongested" | "onceUncongested">;
  /** A sent frame of this size has left the send buffer. */
  readonly onFlushed: (stream: string, bytes: number) => void;
  /** `isPortClosed` is true if the host has responded that nothing listens at the address. */
  readonly onClosed: (stream: string, reason: string, isPortClosed: boolean) => void;
}

export class Streams {
  readonly #listener: Server | SecureServer;
  readonly #webSocketServer = new WebSocketServer({ noServer: true, ...FRAME_OPTIONS });
  readonly #memberTls: MemberTls | undefined;
  readonly #events: StreamEvents;
  readonly #sockets = new Map<string, WebSocket>();
  readonly #peers = new Map<WebSocket, Peer>();
  readonly #connectAttempts = new ConnectAttempts();
  readonly #pinger: StreamPinger;
  #incomingCount = 0;
  /** True once a member with a valid certificate has responded that this node is revoked. */
  isShutOut = false;

  private constructor(memberTls: MemberTls | undefined, events: StreamEvents, pings: PingLimits) {
    this.#listener = createGossipServer(memberTls, events, (request, head, peer) => this.#accept(request, head, peer));
    this.#listener.maxConnections = CONNECTIONS_MAX;
    this.#memberTls = memberTls;
    this.#events = events;
    this.#pinger = new StreamPinger(pings);
  }

  /** Listens; without `memberTls`, in plaintext. Throws `port-in-use` or `config-invalid`. */
  static async open(
    address: string,
    events: StreamEvents,
    memberTls?: MemberTls,
    pings = defaultPings,
  ): Promise<Streams> {
    const { host, port } = parseAddress(address);
    const streams = new Streams(memberTls, events, pings);
    await new Promise<void>((resolve, reject) => {
      streams.#listener.once("error", (thrown) => reject(listenError(thrown, "gossip", address)));
      streams.#listener.listen(port, host, resolve);
    }).catch((thrown: unknown) => {
      streams.#pinger.stop();
      throw thrown;
    });
    return streams;
  }

  /**
   * Opens a stream to `address`. The other end must have the certificate of `node`, or of any member if `node` is
   * undefined. An invalid address is reported through `onClosed`, and does not throw.
   */
  dial(stream: string, node: NodeId | undefined, address: string): void {
    try {
      if (this.#memberTls === undefined) this.#dialPlaintext(stream, address);
      else this.#dialTls(stream, node, address, this.#memberTls);
    } catch (thrown) {
      const isPortClosed = false;
      setImmediate(() => this.#events.onClosed(stream, messageOf(thrown), isPortClosed));
    }
  }

  #dialPlaintext(stream: string, address: string): void {
    const createConnection = () => this.#connectAttempts.watch(address, connect(parseAddress(address)));
    const socket = new WebSocket(`ws://${address}/`, { ...DIAL_OPTIONS, createConnection });
    const noAuthenticatedNode = (): undefined => undefined;
    this.#register(stream, socket, noAuthenticatedNode);
  }

  #dialTls(stream: string, node: NodeId | undefined, address: string, memberTls: MemberTls): void {
    // The WebSocket calls `createConnection`. The listeners below need that connection and its peer.
    let tlsSocket: TLSSocket | undefined;
    let peer: Peer | undefined;
    const createConnection = () => {
      tlsSocket = memberTls.dial({ ...parseAddress(address), node }, (accepted) => (peer = accepted));
      return this.#connectAttempts.watch(address, tlsSocket);
    };
    const socket = new WebSocket(`wss://${address}/`, { ...DIAL_OPTIONS, createConnection, generateMask: noMask });
    socket.on("error", (thrown) => {
      const refused = dialRefusalOf(thrown, tlsSocket);
      if (refused !== undefined) this.#events.onRefused(address, refused);
    });
    socket.on("unexpected-response", (_request, { statusCode }) => {
      this.isShutOut ||= statusCode === REVOKED;
      socket.terminate();
    });
    this.#register(stream, socket, () => peer?.node);
    socket.on("open", () => this.#notePeer(socket, peer));
  }

  /**
   * Whether the host accepted the last TCP connection to it. This can be true although no stream works, because a TCP
   * handshake needs only small packets, and no work by the host's agent.
   */
  wasLastDialAccepted(address: string): boolean {
    return this.#connectAttempts.wasLastAccepted(address);
  }

  /** The factor by which an overloaded host pings less often, and waits longer for the replies. */
  get slowdown(): number {
    return this.#pinger.slowdown;
  }

  set slowdown(factor: number) {
    this.#pinger.slowdown = factor;
  }

  send(stream: string, bytes: Uint8Array): void {
    const socket = this.#sockets.get(stream);
    if (socket?.readyState !== WebSocket.OPEN) return; // The frame is lost, and `onClosed` follows.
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
    for (const [socket, peer] of this.#peers) if (!memberTls.isTrusted(peer)) socket.close();
  }

  /**
   * Terminates the streams of these revoked members immediately, because an orderly close would still accept their
   * frames.
   */
  blockRevokedMembers(nodes: readonly NodeId[]): void {
    this.#memberTls?.setRevoked(nodes);
    for (const [socket, peer] of this.#peers) if (this.#memberTls?.isRevoked(peer)) socket.terminate();
  }

  async stop(): Promise<void> {
    this.#pinger.stop();
    for (const socket of this.#sockets.values()) socket.terminate();
    this.#listener.closeAllConnections();
    await new Promise<void>((resolve) => this.#listener.close(() => resolve()));
  }

  #accept(request: IncomingMessage, head: Buffer, peer: Peer | undefined): void {
    this.#webSocketServer.handleUpgrade(request, request.socket, head, (accepted) => {
      const stream = `in-${++this.#incomingCount}`;
      this.#pinger.add(accepted, request.socket);
      this.#register(stream, accepted, () => peer?.node);
      this.#notePeer(accepted, peer);
      this.#events.onOpened(stream, "in", peer?.node);
    });
  }

  /**
   * Remembers the peer's certificate, so that the stream can be closed if its member is revoked or its CA is removed.
   */
  #notePeer(socket: WebSocket, peer: Peer | undefined): void {
    if (peer === undefined) return;
    this.#peers.set(socket, peer);
    if (this.#memberTls?.isRevoked(peer)) socket.terminate(); // The revocation arrived after the handshake.
  }

  /** Registers a WebSocket under its stream id, and forwards its events to `StreamEvents`. */
  #register(stream: string, socket: WebSocket, authenticatedNode: () => NodeId | undefined): void {
    this.#sockets.set(stream, socket);
    let reason = "closed";
    let isPortClosed = false;
    // "open" and "upgrade" fire only for outgoing streams. For incoming ones, `#accept` does the same work itself.
    socket.on("open", () => this.#events.onOpened(stream, "out", authenticatedNode()));
    socket.on("upgrade", (response) => this.#pinger.add(socket, response.socket));
    socket.on("message", (data: RawData) => {
      const { onFrame, backlog } = this.#events;
      onFrame(stream, data as Buffer);
      if (backlog?.isCongested !== true || socket.isPaused) return;
      socket.pause();
      backlog.onceUncongested(() => socket.resume());
    });
    socket.on("error", (thrown: NodeJS.ErrnoException) => {
      reason = messageOf(thrown); // The "close" event follows and reports the reason.
      isPortClosed = thrown.code === "ECONNREFUSED";
    });
    socket.on("close", () => {
      this.#sockets.delete(stream);
      this.#pinger.remove(socket);
      this.#peers.delete(socket);
      this.#events.onClosed(stream, reason, isPortClosed);
    });
  }
}

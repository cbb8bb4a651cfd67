/**
 * Opens a TCP port or a Unix socket for any of an agent's client protocols, such as HTTP or PostgreSQL. It handles what
 * they have in common: TLS, limits on connections and unread data, and a graceful shutdown. With a certificate, the
 * port accepts both plaintext and TLS, so that clients can migrate to TLS one by one.
 */
import { once } from "node:events";
import { chmodSync, existsSync, lstatSync, mkdirSync, rmSync } from "node:fs";
import { connect, createServer, type Server, type Socket } from "node:net";
import { dirname } from "node:path";
import { registerConnection } from "../access/socket-slots.ts";
import { ConnectionSlots } from "../access/connection-slots.ts";
import { defaultServerLimits } from "./server-limits.ts";
import { UnreadBytes } from "./unread-bytes.ts";
import { type Certificate, OptionalTls, type ProtocolTls } from "./optional-tls.ts";

export type ListenAt = { readonly host: string; readonly port: number } | { readonly path: string };

export interface Protocol {
  /**
   * Handles a new connection. `startTls` is given if a plaintext connection can switch to TLS; calling it makes the
   * encrypted connection arrive here again.
   */
  readonly onConnection: (socket: Socket, startTls?: () => void) => void;
  /** Sees each new connection before anything is read from it, and may delay it by calling `proceed` later. */
  readonly admit?: (socket: Socket, proceed: () => void) => void;
  /** Without this, the port has no TLS. */
  readonly tls?: ProtocolTls;
  /** The most open connections. Further ones are closed immediately, unless `PortOptions.isShared` is set. */
  readonly connectionsMax?: number;
  /** How long connections may continue after the port is closed, before they are destroyed. */
  readonly lastAnswersMs: number;
  /** Is called when the port is closed, and also if it cannot be opened. */
  readonly close?: () => void;
}

export interface PortOptions {
  readonly certificate?: Certificate | undefined;
  /**
   * If set, a full port makes room for a new caller by closing a connection of the caller that has the most. This works
   * only if the port's requests pass the API's access check, which identifies the callers.
   */
  readonly isShared?: boolean;
  /** Is called if a connection cannot be accepted. The port stays open. */
  readonly onError?: (error: Error) => void;
}

export interface Port {
  /** 0 for a Unix socket. */
  readonly port: number;
  /** Uses another certificate for new connections. */
  renew(certificate: Certificate): void;
  /** Creates a Unix socket's file again if it is gone, as it is after its directory was replaced. */
  restoreFile(): Promise<void>;
  /** Stops accepting connections, and resolves when all are closed. */
  close(): Promise<void>;
}

/** TCP keep-alive detects clients that have vanished without closing an idle stream, such as a watch. */
const TCP = { noDelay: true, keepAlive: true, keepAliveInitialDelay: 30_000 } as const;
/** Only the agent's user and group may connect to a Unix socket. */
const SOCKET_MODE = 0o660;

/** Rejects with Node's error when the address cannot be used. */
export async function openPort(
  at: ListenAt,
  protocol: Protocol,
  { certificate, onError, isShared = false }: PortOptions = {},
): Promise<Port> {
  // Closes the connections of clients that have stopped reading large responses.
  const unread = new UnreadBytes();
  const onConnection: Protocol["onConnection"] = (socket, startTls) => {
    unread.watch(socket);
    destroyOnError(socket, () => protocol.onConnection(socket, startTls));
  };
  const tls = certificate && protocol.tls && new OptionalTls(certificate, protocol.tls, onConnection);

  // A shared port enforces its limit through `slots`. Any other port leaves that to Node.
  const { connectionsMax = defaultServerLimits.connectionsMax } = protocol;
  const slots = isShared ? new ConnectionSlots<Socket>(connectionsMax) : undefined;
  const sockets = new Set<Socket>();
  const server = createServer(TCP, (socket) => {
    sockets.add(socket);
    socket.on("error", () => socket.destroy()).once("close", () => sockets.delete(socket));
    if (slots !== undefined) registerConnection(slots, socket);
    const proceed = (): void => (tls === undefined ? onConnection(socket) : tls.accept(socket));
    if (protocol.admit === undefined) proceed();
    else protocol.admit(socket, proceed);
  });
  if (slots === undefined) server.maxConnections = connectionsMax;

  const close = async (): Promise<void> => {
    const closed = new Promise((resolve) => server.close(resolve));
    const destroyTimer = setTimeout(() => sockets.forEach((socket) => socket.destroy()), protocol.lastAnswersMs);
    protocol.close?.();
    await closed;
    clearTimeout(destroyTimer);
  };
  try {
    await bind(server, at);
  } catch (thrown) {
    await close();
    throw thrown;
  }
  server.on("error", (error) => onError?.(error));
  const address = server.address();
  const port = address !== null && typeof address === "object" ? address.port : 0;
  const restoreFile = async (): Promise<void> => {
    if (!("path" in at) || (server.listening && existsSync(at.path))) return;
    server.close(); // The open connections stay.
    await bind(server, at);
  };
  return { port, renew: (renewed) => tls?.renew(renewed), restoreFile, close };
}

/**
 * Runs `work`, and destroys the connection if it throws. An uncaught exception in a socket's callback would crash the
 * process.
 */
export function destroyOnError(connection: { destroy(): unknown }, work: () => void): void {
  try {
    work();
  } catch {
    connection.destroy(); // Only this client is affected by the failure.
  }
}

async function bind(server: Server, at: ListenAt): Promise<void> {
  if ("path" in at) await removeStaleSocket(at.path);
  await once(server.listen({ ...at }), "listening");
  if ("path" in at) chmodSync(at.path, SOCKET_MODE);
}

/**
 * Removes the socket file that a killed agent has left behind. A socket that is in use, or any other file, is left
 * alone.
 */
async function removeStaleSocket(path: string): Promise<void> {
  mkdirSync(dirname(path), { recursive: true });
  if (lstatSync(path, { throwIfNoEntry: false })?.isSocket() === true && !(await isListening(path))) rmSync(path);
}

async function isListening(path: string): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect(path);
    const end = (isThere: boolean): void => {
      socket.destroy();
      resolve(isThere);
    };
    socket.once("connect", () => end(true)).once("error", () => end(false));
  });
}

/**
 * The connection pool with which commands and agents call an agent's API. It extends Node's `http.Agent`, but gives a
 * request its socket only after the connection and any TLS handshake have succeeded. A request that fails without a
 * socket has therefore certainly not been sent, which tells the caller that a write was not applied.
 */
import { Agent, type ClientRequestArgs } from "node:http";
import { connect, isIP, type Socket } from "node:net";
import type { Duplex } from "node:stream";
import type { ConnectionOptions, TLSSocket } from "node:tls";
import { forFirstRequest } from "@patina/system";
import { isUntrusted } from "./client-errors.ts";
import { SpareConnections } from "./client-spares.ts";

const CONNECT_WITHIN_MS = 10_000;
/** An idle connection is closed after this time, or a second before the time that the server has named. */
const IDLE_MS_MAX = 30_000;
const TCP = { noDelay: true, keepAlive: true, keepAliveInitialDelay: 60_000 } as const;

export interface Trust {
  /** The TLS settings with which to verify a server. If one does not know the server's CA, the next is tried. */
  settings(): Iterable<ConnectionOptions>;
  /** Runs after the handshake, before anything is sent. It rejects the server by throwing. */
  admit(socket: TLSSocket): void;
}

/** Connections that are still opening. They outlast an aborted request, since the next request may use them. */
const opening = new Set<Socket>();

/**
 * Closes the connections that are still opening. Call it when a command has finished, because a connection to an
 * unresponsive agent would keep the process running for up to ten seconds.
 */
export function dropOpeningConnections(): void {
  for (const socket of opening) socket.destroy(new Error("the program has finished"));
}

export interface Target extends ClientRequestArgs {
  /** Whether the request that needs the connection has been aborted. */
  readonly isAbandoned?: () => boolean;
}

export class Connections extends Agent {
  readonly #trust: Trust | undefined;
  /** Connections that opened only after their request was aborted, and wait for the next request. */
  readonly #spares = new SpareConnections(CONNECT_WITHIN_MS);

  /** With `trust`, the connections use TLS. */
  constructor(trust?: Trust) {
    super({ keepAlive: true, timeout: IDLE_MS_MAX });
    this.#trust = trust;
  }

  /** Node calls this when the pool needs a new connection. Returning undefined makes Node wait for `done`. */
  override createConnection(target: Target, done?: (error: Error | null, socket: Duplex) => void): undefined {
    const serverKey = `${target.socketPath} ${target.host} ${target.port}`;
    const fail = (error: Error): void => (done as ((error: Error) => void) | undefined)?.(error);
    const spare = this.#spares.take(serverKey);
    const opened = spare === undefined ? this.#open(target) : Promise.resolve(spare);
    const deliver = (socket: Socket): void => {
      if (target.isAbandoned?.() !== true) return done?.(null, forFirstRequest(socket));
      this.#spares.keep(serverKey, socket);
      fail(new Error("the request was given up"));
    };
    opened.then(deliver, fail);
    return undefined;
  }

  async #open({ socketPath, host: given, port }: Target): Promise<Socket> {
    if (socketPath !== undefined) return whenOpen(connect(socketPath), "connect");
    const host = given ?? "localhost";
    const address = { host, port: Number(port), ...TCP };
    if (this.#trust === undefined) return whenOpen(connect(address), "connect");
    const { default: tls } = await import("node:tls");
    // TLS allows only a host name as the server name (SNI), and no IP address.
    const serverName = isIP(host) === 0 ? { servername: host } : {};
    let untrustedError: unknown;
    for (const settings of this.#trust.settings()) {
      const socket = tls.connect({ ...address, ...serverName, ...settings });
      try {
        await whenOpen(socket.setNoDelay().setKeepAlive(true, TCP.keepAliveInitialDelay), "secureConnect");
        this.#trust.admit(socket);
        return socket;
      } catch (thrown) {
        socket.destroy();
        if (!isUntrusted(thrown)) throw thrown;
        untrustedError = thrown;
      }
    }
    throw untrustedError;
  }
}

/**
 * Waits until a socket is ready. The timeout includes TLS, because a frozen agent's host accepts connections but never
 * finishes a handshake.
 */
async function whenOpen(socket: Socket, event: "connect" | "secureConnect"): Promise<Socket> {
  opening.add(socket);
  const onTimeout = (): void => void socket.destroy(new Error(`no connection within ${CONNECT_WITHIN_MS / 1000} s`));
  const timer = setTimeout(onTimeout, CONNECT_WITHIN_MS);
  try {
    // The error listener is never removed. Node also emits errors on a socket whose response is unread, and an
    // unhandled error would crash the process.
    await new Promise((resolve, reject) => socket.once(event, resolve).on("error", reject));
    return socket;
  } finally {
    clearTimeout(timer);
    opening.delete(socket);
  }
}

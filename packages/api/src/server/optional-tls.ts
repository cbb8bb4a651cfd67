/**
 * Lets one port accept both plaintext and TLS. `accept` looks at a connection's first byte, and does the handshake if
 * that byte starts one. Either way, `onConnection` gets a stream of unencrypted bytes. A plaintext connection also
 * comes with `startTls`, for protocols such as PostgreSQL's that switch to TLS later. The encrypted connection then
 * arrives at `onConnection` again.
 */
import type { Socket } from "node:net";
import { createServer as createTlsServer, type SecureContextOptions, type Server as TlsServer } from "node:tls";

/** The server's certificate and key, and the CAs whose client certificates it requests, all as PEM. */
export type Certificate = Pick<SecureContextOptions, "cert" | "key" | "ca">;

export interface ProtocolTls {
  /** The protocol's names in the handshake (ALPN). */
  readonly names: readonly string[];
  readonly asksForCertificate?: boolean;
  /** A client is disconnected if it needs longer for its first byte, or for the handshake. */
  readonly silentMs: number;
}

type OnConnection = (socket: Socket, startTls?: () => void) => void;

/** The first byte of a TLS connection. No plaintext protocol of Patina begins with it. */
const HANDSHAKE = 22;

export class OptionalTls {
  readonly #server: TlsServer;
  readonly #silentMs: number;
  readonly #onConnection: OnConnection;

  constructor(certificate: Certificate, tls: ProtocolTls, onConnection: OnConnection) {
    this.#silentMs = tls.silentMs;
    this.#onConnection = onConnection;
    this.#server = createTlsServer({
      ...certificate,
      ALPNProtocols: [...tls.names],
      handshakeTimeout: tls.silentMs,
      requestCert: tls.asksForCertificate === true,
      rejectUnauthorized: false, // The access guard verifies certificates instead, and can explain a rejection.
    });
    this.#server.on("secureConnection", (socket) => onConnection(socket.on("error", () => socket.destroy())));
    this.#server.on("tlsClientError", (_error, socket) => socket.destroy());
  }

  renew(certificate: Certificate): void {
    this.#server.setSecureContext(certificate);
  }

  accept(socket: Socket): void {
    const drop = (): void => void socket.destroy();
    const startTls = (): void => void this.#server.emit("connection", socket);
    socket.setTimeout(this.#silentMs, drop).once("data", (first: Buffer) => {
      // The first chunk is only inspected, and is put back for TLS or the protocol to read.
      socket.pause();
      socket.setTimeout(0).removeListener("timeout", drop);
      socket.unshift(first);
      if (first[0] === HANDSHAKE) startTls();
      else this.#onConnection(socket, startTls);
      process.nextTick(() => socket.resume());
    });
  }
}

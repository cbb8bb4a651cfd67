/**
 * The UDP side of the DNS. A reply must come from the address that was asked (RFC 2181, 4.1), and a socket on a wildcard address lets the
 * kernel choose. So each address of the host has a socket of its own beside the wildcard's, which serves addresses that are new.
 */
import { createSocket, type RemoteInfo, type Socket } from "node:dgram";
import { lookup } from "node:dns";
import { networkInterfaces } from "node:os";

export interface UdpSocket {
  /** Where it listens; undefined for a wildcard address. */
  readonly address: string | undefined;
  send(reply: Buffer, port: number, to: string): void;
}

export type OnQuery = (message: Buffer, from: RemoteInfo, socket: UdpSocket) => void;

const WILDCARDS = ["0.0.0.0", "::"];
/** An address that moves to this host is served correctly after this time. */
const LOOK_EVERY_MS = 10_000;
/** Queries wait in the kernel during a long step of the agent. The default holds about 250, and Linux allows up to `net.core.rmem_max`. */
const RECEIVE_BUFFER_BYTES = 4 << 20;

export class UdpSockets {
  readonly #onQuery: OnQuery;
  readonly #sockets = new Map<string, Socket>();
  #looking: NodeJS.Timeout | undefined;
  #isClosed = false;

  constructor(onQuery: OnQuery) {
    this.#onQuery = onQuery;
  }

  /** Throws as `bind` does. */
  async bind(port: number, host: string): Promise<void> {
    const isWildcard = WILDCARDS.includes(host);
    await this.#open(port, host, isWildcard);
    if (!isWildcard) return;
    await this.#follow(port, host);
    this.#looking = setInterval(() => void this.#follow(port, host), LOOK_EVERY_MS);
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    clearInterval(this.#looking);
    const sockets = [...this.#sockets.values()];
    this.#sockets.clear();
    await Promise.all(sockets.map(async (socket) => new Promise<void>((resolve) => socket.close(resolve))));
  }

  /** Opens sockets for new addresses, and closes those of addresses that are gone. */
  async #follow(port: number, wildcard: string): Promise<void> {
    const here = addressesHere(wildcard);
    for (const [address, socket] of this.#sockets) {
      if (address === wildcard || here.includes(address)) continue;
      this.#sockets.delete(address);
      socket.close();
    }
    // An address may not be usable yet. The wildcard's socket serves it until the next look.
    for (const address of here)
      if (!this.#sockets.has(address)) await this.#open(port, address, true).catch(() => undefined);
  }

  /** `isShared`: the port is used by the sockets of several addresses. */
  async #open(port: number, address: string, isShared: boolean): Promise<void> {
    let isBound = false;
    const socket = createSocket({
      type: address.includes(":") ? "udp6" : "udp4",
      reuseAddr: isShared,
      // Replies go to addresses. Node would still look each one up, and send it in a later turn.
      lookup: (host, family, done) => (isBound ? done(null, host, 0) : lookup(host, family, done)),
    });
    await new Promise<void>((resolve, reject) => {
      socket.once("error", (thrown) => {
        socket.close();
        reject(thrown);
      });
      socket.bind(port, address, () => {
        socket.removeAllListeners("error");
        resolve();
      });
    });
    isBound = true;
    if (this.#isClosed) return void socket.close();
    enlargeBuffer(socket);
    socket.on("error", () => undefined); // A datagram could not be sent; the client asks again.
    this.#sockets.set(address, socket);
    const own: UdpSocket = {
      address: WILDCARDS.includes(address) ? undefined : address,
      send: (reply, to, host) => socket.send(reply, to, host),
    };
    socket.on("message", (message, from) => this.#onQuery(message, from, own));
  }
}

function enlargeBuffer(socket: Socket): void {
  try {
    socket.setRecvBufferSize(RECEIVE_BUFFER_BYTES);
  } catch {
    // Linux gives as much as it allows. Other systems refuse, and keep their default.
  }
}

/** Link-local addresses need a zone, and no resolver asks there. */
function addressesHere(wildcard: string): string[] {
  const all = Object.values(networkInterfaces()).flatMap((addresses) => addresses ?? []);
  return all.flatMap(({ address, family }) => {
    const isServed = family === "IPv4" || wildcard === "::";
    return isServed && !address.startsWith("fe80:") ? [address] : [];
  });
}

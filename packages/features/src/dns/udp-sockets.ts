/**
 * Manages the DNS server's UDP sockets. A reply must come from the address to which the query was sent (RFC 2181, 4.1),
 * but on a wildcard socket the kernel chooses the source address. When the server listens on a wildcard such as
 * `0.0.0.0`, it therefore opens an extra socket for each of the host's addresses. The wildcard socket only serves new
 * addresses that have no socket yet.
 */
import { createSocket, type RemoteInfo, type Socket } from "node:dgram";
import { lookup } from "node:dns";
import { SocketAddress } from "node:net";
import { networkInterfaces } from "node:os";
import { readAtMost } from "@patina/system";

export interface UdpSocket {
  /** The socket's local address, or undefined for the wildcard socket. */
  readonly address: string | undefined;
  send(reply: Buffer, port: number, to: string): void;
}

type OnQuery = (message: Buffer, from: RemoteInfo, socket: UdpSocket) => void;

const WILDCARDS = ["0.0.0.0", "::"];
/** How often the host's addresses are checked, and so how soon an address that moves here is served correctly. */
const ADDRESS_CHECK_EVERY_MS = 10_000;
/**
 * Queries queue in this kernel buffer while the agent is busy. The default size holds only about 250 queries. Linux
 * caps the size at `net.core.rmem_max`.
 */
const RECEIVE_BUFFER_BYTES = 4 << 20;

/** Enough for over a thousand routes. Reading all routes of a BGP router would block the DNS thread. */
const KERNEL_TABLE_BYTES_MAX = 128 << 10;
/** Each address costs a socket, and kube-proxy can put thousands of them on an interface that is down. */
const IDLE_ADDRESSES_MAX = 256;

export class UdpSockets {
  readonly #onQuery: OnQuery;
  readonly #sockets = new Map<string, Socket>();
  #addressCheckTimer: NodeJS.Timeout | undefined;
  #isClosed = false;

  constructor(onQuery: OnQuery) {
    this.#onQuery = onQuery;
  }

  /** Starts listening. Throws the system's error if the address cannot be bound. */
  async bind(port: number, host: string): Promise<void> {
    const isWildcard = WILDCARDS.includes(host);
    await this.#open(port, host, isWildcard);
    if (!isWildcard) return;
    await this.#syncSockets(port, host);
    this.#addressCheckTimer = setInterval(() => void this.#syncSockets(port, host), ADDRESS_CHECK_EVERY_MS);
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    clearInterval(this.#addressCheckTimer);
    const sockets = [...this.#sockets.values()];
    this.#sockets.clear();
    await Promise.all(sockets.map(async (socket) => new Promise<void>((resolve) => socket.close(resolve))));
  }

  /** Opens sockets for new addresses, and closes those of addresses that are gone. */
  async #syncSockets(port: number, wildcard: string): Promise<void> {
    const hostAddresses = addressesHere(wildcard);
    for (const [address, socket] of this.#sockets) {
      if (address === wildcard || hostAddresses.includes(address)) continue;
      this.#sockets.delete(address);
      socket.close();
    }
    // A new address may not be usable yet. The wildcard socket serves it until the next check.
    for (const address of hostAddresses)
      if (!this.#sockets.has(address)) await this.#open(port, address, true).catch(() => undefined);
  }

  /** Opens one socket. `isShared` is true if sockets for other addresses use the same port. */
  async #open(port: number, address: string, isShared: boolean): Promise<void> {
    let isBound = false;
    const socket = createSocket({
      type: address.includes(":") ? "udp6" : "udp4",
      reuseAddr: isShared,
      // Replies always go to IP addresses. Skip Node's lookup, which would defer each send to a later tick.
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
    const replySocket: UdpSocket = {
      address: WILDCARDS.includes(address) ? undefined : address,
      send: (reply, clientPort, clientAddress) => socket.send(reply, clientPort, clientAddress),
    };
    socket.on("message", (message, from) => this.#onQuery(message, from, replySocket));
  }
}

function enlargeBuffer(socket: Socket): void {
  try {
    socket.setRecvBufferSize(RECEIVE_BUFFER_BYTES);
  } catch {
    // Linux caps the size silently. Other systems reject it, and keep their default.
  }
}

/**
 * Lists the addresses under a wildcard, except link-local ones, which need a zone and which no resolver uses. Node
 * omits interfaces without a carrier, such as a Docker bridge without containers, although Linux still accepts packets
 * for their addresses. Those come from `/proc`.
 */
function addressesHere(wildcard: string): string[] {
  const isServed = (address: string): boolean =>
    !address.includes(":") || (wildcard === "::" && !address.startsWith("fe80:"));
  const active = new Set(Object.values(networkInterfaces()).flatMap((all = []) => all.map((it) => it.address)));
  const idle = [...new Set(kernelAddresses())].filter((it) => !active.has(it) && isServed(it));
  return [...[...active].filter(isServed), ...idle.slice(0, IDLE_ADDRESSES_MAX)];
}

function kernelAddresses(): string[] {
  // Each address is followed by one line for each of its routes.
  const ipv4 = kernelTable("fib_trie").match(/(?<=\|-- )[\d.]+(?=\n(?: +\/.*\n)*? +\/32 host LOCAL)/g) ?? [];
  const ipv6 = (kernelTable("if_inet6").match(/^[\da-f]{32}/gm) ?? []).map(
    (hex) => new SocketAddress({ address: hex.replaceAll(/.{4}(?!$)/g, "$&:"), family: "ipv6" }).address,
  );
  return [...ipv4, ...ipv6];
}

function kernelTable(name: string): string {
  try {
    return readAtMost(`/proc/net/${name}`, KERNEL_TABLE_BYTES_MAX).toString();
  } catch {
    return ""; // Only Linux has these files, and a sandbox may hide them.
  }
}

/**
 * The UDP socket over which the membership protocol sends its probes. It runs in the membership thread, and resolves
 * members' host names through a cache. In a secured cluster, it also _seals_ (encrypts and authenticates) each outgoing
 * datagram, and rejects incoming datagrams without a valid seal.
 */
import { createSocket, type RemoteInfo, type Socket } from "node:dgram";
import { isIPv6 } from "node:net";
import type { Keyring } from "@patina/security";
import { Sealer, type SealerOptions } from "@patina/security/sealer";
import { tryParseAddress, listenError, parseAddress, systemNow, unmapped } from "@patina/system";
import { DnsCache } from "./dns-cache.ts";

export interface DatagramEvents {
  readonly onDatagram: (from: string, bytes: Uint8Array) => void;
  /** The datagram was not sealed by a member of this cluster, or was received before. */
  readonly onRefused: (from: string, reason: string) => void;
}

export class Datagrams {
  readonly #socket: Socket;
  readonly #events: DatagramEvents;
  readonly #sealer: Sealer | undefined;
  readonly #dnsCache: DnsCache;
  #isClosed = false;
  #pendingSends = 0;
  /** Set while `close` is waiting for the pending sends to finish. */
  #onAllSent: (() => void) | undefined;

  private constructor(socket: Socket, names: DnsCache, events: DatagramEvents, sealer: Sealer | undefined) {
    this.#socket = socket;
    this.#dnsCache = names;
    this.#events = events;
    this.#sealer = sealer;
    socket.on("message", (bytes, from) => this.#receive(from, bytes));
    // Sending to a closed port causes an error here. It is ignored, because membership notices that the peer does not
    // respond.
    socket.on("error", () => undefined);
  }

  /** Binds the socket. Without `seal` datagrams are plaintext. Throws `port-in-use` or `config-invalid`. */
  static async open(address: string, events: DatagramEvents, seal?: SealerOptions): Promise<Datagrams> {
    const { host, port } = parseAddress(address);
    const family = isIPv6(host) ? 6 : 4;
    const socket = createSocket(family === 6 ? "udp6" : "udp4");
    await new Promise<void>((resolve, reject) => {
      socket.once("error", (thrown) => reject(listenError(thrown, "gossip", address)));
      socket.bind(port, host, () => {
        socket.removeAllListeners("error");
        resolve();
      });
    });
    const names = new DnsCache({ family: host === "::" ? "both" : family, monotonicMs: () => systemNow().monotonicMs });
    return new Datagrams(socket, names, events, seal === undefined ? undefined : new Sealer(seal));
  }

  send(to: string, bytes: Uint8Array): void {
    const address = tryParseAddress(to);
    // An invalid address is ignored. To membership, it looks like a member that does not respond.
    if (address === undefined || address.port === 0) return;
    this.#dnsCache.resolve(address.host, (host) => this.#send(host, address.port, bytes));
  }

  /** Resolves a member's `HOST:PORT`, and calls `use` with the `IP:PORT` from which its datagrams would arrive. */
  resolve(name: string, use: (from: string) => void): void {
    const address = tryParseAddress(name);
    if (address === undefined) return;
    this.#dnsCache.resolve(address.host, (host) => use(nameOf({ address: host, port: address.port })));
  }

  #send(address: string, port: number, bytes: Uint8Array): void {
    if (this.#isClosed) return; // The DNS answered after the socket was closed.
    this.#pendingSends++;
    this.#socket.send(this.#sealer?.seal(bytes) ?? bytes, port, address, () => {
      this.#pendingSends--; // Counted even after an error: only the end of the send matters here.
      if (this.#pendingSends === 0) this.#onAllSent?.();
    });
  }

  replaceKeys(keyring: Keyring): void {
    this.#sealer?.replaceKeys(keyring);
  }

  /** Has no effect in a plaintext cluster, whose datagrams are not authenticated. */
  blockRevokedMembers(nodes: readonly string[]): void {
    this.#sealer?.setRevoked(nodes);
  }

  /**
   * Closes the socket once the queued datagrams are sent, because the last one announces that this member is leaving.
   */
  async close(): Promise<void> {
    this.#isClosed = true;
    if (this.#pendingSends > 0) await new Promise<void>((resolve) => (this.#onAllSent = resolve));
    await new Promise<void>((resolve) => this.#socket.close(resolve));
  }

  #receive(from: RemoteInfo, packet: Uint8Array): void {
    const opened = this.#sealer?.open(packet, systemNow().wallMs) ?? { bytes: packet };
    if ("refused" in opened) return this.#events.onRefused(nameOf(from), opened.refused);
    this.#dnsCache.noteHeard(from.address);
    this.#events.onDatagram(nameOf(from), opened.bytes);
  }
}

function nameOf({ address, port }: Pick<RemoteInfo, "address" | "port">): string {
  const ip = unmapped(address);
  return isIPv6(ip) ? `[${ip}]:${port}` : `${ip}:${port}`;
}

/**
 * Opens the TCP or TLS connection for one probe of a health check. A host can have several candidate IP addresses, such
 * as a worker's public address and its interface behind NAT. They are tried with a short stagger, and the first to
 * connect wins. The check's own host name is still used in the `Host` header and for TLS.
 */
import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { connect as connectSecurely, type ConnectionOptions } from "node:tls";
import type { Check } from "@patina/consul-protocol";
import type { Address } from "@patina/endpoints";
import { hostCaContext } from "@patina/system";
import { tlsNameOptions } from "../tls-name.ts";

/** If an address has not connected within this time, the next one is tried in parallel. */
const NEXT_ADDRESS_AFTER_MS = 100;

/** Returns the IP addresses to try for a host, best first. An empty list means that the name is resolved as usual. */
export type AddressLookup = (host: string) => readonly string[];

/** One run of a check. */
export interface Attempt {
  readonly check: Check;
  readonly addressesOf: AddressLookup;
  /** Aborting this signal closes the attempt's connections. */
  readonly signal: AbortSignal;
  /** Keeps the connections open until `work` has ended or the check times out, without delaying the result. */
  readonly keepOpenFor: (work: Promise<void>) => void;
}

/** Resolves once the connection is open, including the TLS handshake if the check uses TLS. */
export async function connectTo(
  attempt: Attempt,
  address: Address | undefined,
  protocols: Pick<ConnectionOptions, "ALPNProtocols"> = {},
): Promise<Socket> {
  if (address?.port === undefined) throw new Error("the service has no port");
  const { check, signal } = attempt;
  const { host, port } = address;
  const socket = await dial(attempt, host, port);
  if (!check.usesTls) return socket;
  const options = { socket, host, ...tlsNameOptions(check.tlsName || host), ...trustOf(check), ...protocols };
  const secured = closedBy(signal, connectSecurely(options));
  await once(secured, "secureConnect");
  return secured;
}

/** Returns the TLS options that verify the server against this host's CAs, unless the check turns verification off. */
export function trustOf({ isTlsVerified }: Check): Pick<ConnectionOptions, "rejectUnauthorized" | "secureContext"> {
  return isTlsVerified ? { rejectUnauthorized: true, secureContext: hostCaContext() } : { rejectUnauthorized: false };
}

/**
 * Returns the first TCP connection that opens. If none does, it throws an `AggregateError` whose first error is for the
 * best address.
 */
export async function dial({ check, addressesOf, signal }: Attempt, host: string, port: number): Promise<Socket> {
  const knownIps = addressesOf(host);
  const addresses = knownIps.length > 0 ? knownIps : [host];
  // With a short timeout, shorten the stagger so that every address is tried within the timeout's first half.
  const pauseMs = Math.min(NEXT_ADDRESS_AFTER_MS, check.timeoutMs / (2 * addresses.length));
  const sockets: Socket[] = [];
  const openings: Promise<Socket>[] = [];
  let winner: Socket | undefined;
  for (const address of addresses) {
    signal.throwIfAborted();
    const socket = closedBy(signal, connect({ host: address, port }));
    const opening = once(socket, "connect").then(() => (winner ??= socket));
    sockets.push(socket);
    openings.push(opening);
    await within(pauseMs, opening);
    if (winner !== undefined) break;
  }
  const first = await Promise.any(openings);
  for (const socket of sockets) if (socket !== first) socket.destroy();
  return first;
}

/** Waits until `work` succeeds or fails, but for no longer than `ms`. */
export async function within(ms: number, work: Promise<unknown>): Promise<void> {
  return new Promise((resolve) => {
    const timer = setTimeout(resolve, ms);
    const end = (): void => {
      clearTimeout(timer);
      resolve();
    };
    work.then(end, end);
  });
}

/** Arranges for the socket to be destroyed when `signal` is aborted, and returns the socket. */
function closedBy<T extends Socket>(signal: AbortSignal, socket: T): T {
  // Destroy the socket a moment later. A check may end inside a TLS callback, and Node 20 crashes if the underlying
  // socket is destroyed at that point.
  signal.addEventListener("abort", () => setImmediate(() => socket.destroy(new Error("the check is over"))));
  return socket.on("error", () => undefined); // The code that awaits the socket gets the error too.
}

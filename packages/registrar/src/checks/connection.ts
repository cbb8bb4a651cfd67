/** The connection of a check. It may go to another IP address than the check's host, whose name stays in `Host` and in TLS. */
import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { connect as connectSecurely, type ConnectionOptions } from "node:tls";
import type { Check } from "@patina/consul-protocol";
import { type Address, isIpv4, isIpv6 } from "@patina/endpoints";
import { hostAuthorities } from "@patina/system";

/** An address that has not answered after this time gets company from the next one. */
const NEXT_ADDRESS_AFTER_MS = 100;

/** The addresses to dial for a host, the best first. Empty leaves the host to the resolver. */
export type Ways = (host: string) => readonly string[];

/** One run of a check. */
export interface Attempt {
  readonly check: Check;
  readonly ways: Ways;
  /** Closes its connections. */
  readonly signal: AbortSignal;
}

/** Resolves once the connection is open, with TLS if the check has that. */
export async function connectTo(attempt: Attempt, address: Address | undefined): Promise<Socket> {
  if (address?.port === undefined) throw new Error("the service has no port");
  const { check, signal } = attempt;
  const { host, port } = address;
  const socket = await dial(attempt, host, port);
  if (!check.usesTls) return socket;
  const servername = check.tlsName || (isIpv4(host) || isIpv6(host) ? "" : host);
  const protocols = check.kind === "grpc" ? { ALPNProtocols: ["h2"] } : {};
  const secured = closedBy(signal, connectSecurely({ socket, host, servername, ...trustOf(check), ...protocols }));
  await once(secured, "secureConnect");
  return secured;
}

export function trustOf({ isTlsVerified }: Check): Pick<ConnectionOptions, "rejectUnauthorized" | "secureContext"> {
  return isTlsVerified ? { rejectUnauthorized: true, secureContext: hostAuthorities() } : { rejectUnauthorized: false };
}

/** The first TCP connection that opens. If none does, throws an `AggregateError` that begins with the best address. */
export async function dial({ check, ways, signal }: Attempt, host: string, port: number): Promise<Socket> {
  const known = ways(host);
  const addresses = known.length > 0 ? known : [host];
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

/** Waits until `work` has ended in any way, or for so long. */
async function within(ms: number, work: Promise<unknown>): Promise<void> {
  return new Promise((resolve) => {
    const timer = setTimeout(resolve, ms);
    const end = (): void => {
      clearTimeout(timer);
      resolve();
    };
    work.then(end, end);
  });
}

function closedBy<T extends Socket>(signal: AbortSignal, socket: T): T {
  // A check may end inside a callback of TLS. Node 20 crashes if the socket below that is destroyed just then.
  signal.addEventListener("abort", () => setImmediate(() => socket.destroy(new Error("the check is over"))));
  return socket.on("error", () => undefined); // Whoever waits for it gets the error too.
}

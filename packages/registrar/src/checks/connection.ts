/** The connection of a check, with its settings for TLS. */
import { connect, type Socket } from "node:net";
import { connect as connectSecurely } from "node:tls";
import type { Check } from "@patina/consul-protocol";
import { type Address, isIpv4, isIpv6 } from "@patina/endpoints";

/** The signal closes it. */
export function connectTo(check: Check, address: Address | undefined, signal: AbortSignal): Socket {
  if (address?.port === undefined) throw new Error("the service has no port");
  const { host, port } = address;
  const servername = check.tlsName || (isIpv4(host) || isIpv6(host) ? "" : host);
  const protocols = check.kind === "grpc" ? { ALPNProtocols: ["h2"] } : {};
  const socket = check.usesTls
    ? connectSecurely({ host, port, servername, rejectUnauthorized: check.isTlsVerified, ...protocols })
    : connect({ host, port });
  signal.addEventListener("abort", () => socket.destroy(new Error("the check is over")));
  return socket.on("error", () => undefined); // Whoever waits for it gets the error too.
}

/**
 * Parses network addresses of the form `host:port`, and turns a failure to listen on one into an error with a remedy.
 */
import { AppError } from "@patina/base";

export interface Address {
  readonly host: string;
  readonly port: number;
}

/** Throws `config-invalid` for an invalid address. IPv6 addresses need brackets: `[::1]:80`. */
export function parseAddress(text: string): Address {
  const address = tryParseAddress(text);
  if (address !== undefined) return address;
  throw new AppError("config-invalid", `${JSON.stringify(text)} is not an address`, {
    hint: "Write it as host:port.",
  });
}

/** Like `parseAddress`, but returns undefined for an invalid address, such as one that a peer sent. */
export function tryParseAddress(text: string): Address | undefined {
  const match = /^(?:\[([^\]]+)\]|([^:]+)):(\d{1,5})$/.exec(text);
  const port = Number(match?.[3]);
  const host = match?.[1] ?? match?.[2];
  return host === undefined || port > 65_535 ? undefined : { host, port };
}

export function isLoopback(host: string): boolean {
  return host === "localhost" || host === "::1" || /^127(\.\d+){1,3}$/.test(host);
}

/** Converts `::ffff:a.b.c.d`, which is how a dual-stack socket reports an IPv4 address, back to `a.b.c.d`. */
export function unmapped(ip: string): string {
  return ip.startsWith("::ffff:") && ip.includes(".") ? ip.slice("::ffff:".length) : ip;
}

const LOW_PORT_HINT =
  "A port below 1024 needs CAP_NET_BIND_SERVICE, which Patina's units grant: see ops/guide/use/lookups.md#port-53.";

/** Explains why a listener cannot use its address. */
export function listenError(thrown: NodeJS.ErrnoException, what: string, address: string): AppError {
  if (thrown.code === "EADDRINUSE") {
    return new AppError("port-in-use", `${what} cannot listen on ${address}: the port is in use`, {
      cause: thrown,
      hint: "Stop what uses it (`ss -ltnup` shows it), or configure another port.",
    });
  }
  return new AppError("config-invalid", `${what} cannot listen on ${address}: ${thrown.message}`, {
    cause: thrown,
    hint: thrown.code === "EACCES" && /:\d+$/.test(address) ? LOW_PORT_HINT : "Use an address of this host.",
  });
}

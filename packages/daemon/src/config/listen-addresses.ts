/** Finds the addresses on which a configuration makes an agent listen, and tries them. */
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { createServer, isIPv6 } from "node:net";
import { parseAddress } from "@patina/system";
import { agentConfigSchema } from "./config.ts";

type KeyedAddress = readonly [key: string, address: string];

const ALSO_UDP = new Set(["gossip.address", "dns.address"]);

/** Finds the addresses of the optional features' listeners, whose configuration keys all end in `address`. */
export function featureAddresses(config: object): KeyedAddress[] {
  const sections = Object.entries(config).filter(([name]) => !(name in agentConfigSchema.shape));
  return sections.flatMap(([name, section]) =>
    Object.entries(Object(section) as object).flatMap(([key, value]) =>
      key.endsWith("address") && typeof value === "string" ? [[`${name}.${key}`, value] as const] : [],
    ),
  );
}

/** Listens briefly on the address, as the listener of that configuration key would. Returns the error, if any. */
export async function listenFailure(key: string, address: string): Promise<NodeJS.ErrnoException | undefined> {
  const { host, port } = parseAddress(address);
  const server = createServer();
  const thrown = await new Promise<NodeJS.ErrnoException | undefined>((resolve) => {
    server.once("error", resolve).once("listening", () => resolve(undefined));
    server.listen(port, host);
  });
  server.close();
  return thrown ?? (ALSO_UDP.has(key) ? bindFailure(address) : undefined);
}

/** Tries to bind the address, and returns the error if that fails. It tests UDP, which both gossip and DNS need. */
export async function bindFailure(address: string): Promise<NodeJS.ErrnoException | undefined> {
  const { host, port } = parseAddress(address);
  const socket = createSocket(isIPv6(host) ? "udp6" : "udp4");
  try {
    await once(socket.bind(port, host), "listening");
    return undefined;
  } catch (thrown) {
    return thrown as NodeJS.ErrnoException;
  } finally {
    socket.close();
  }
}

/** Applies a server name that a user has configured for TLS, as Consul does. */
import { isIP } from "node:net";
import { checkServerIdentity, type ConnectionOptions } from "node:tls";

/** TLS cannot send an IP address as the server's name, so such a name only decides which certificate is accepted. */
export function tlsNameOptions(name: string): Pick<ConnectionOptions, "servername" | "checkServerIdentity"> {
  if (isIP(name) === 0) return { servername: name };
  return { servername: "", checkServerIdentity: (_host, certificate) => checkServerIdentity(name, certificate) };
}

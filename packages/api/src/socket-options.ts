/**
 * Builds the options with which this process opens a WebSocket to an agent's API. Like an ordinary API request, the
 * connection sends the credential of the process's identity, and over HTTPS trusts that identity's CAs besides the
 * public ones.
 */
import { createSecureContext, rootCertificates, type SecureContext } from "node:tls";
import { currentIdentity } from "./client-identity.js";

export interface SocketOptions {
  readonly headers: Record<string, string>;
  readonly secureContext?: SecureContext;
}

let cachedTls: { readonly authorities: string; readonly context: SecureContext } | undefined;

export async function socketOptions(api: string): Promise<SocketOptions> {
  const authorization = await currentIdentity()?.authorize(api);
  const headers = authorization === undefined ? {} : { authorization };
  const authorities = api.startsWith("https:") ? currentIdentity()?.authorities() : undefined;
  if (authorities === undefined) return { headers };
  // The TLS context is cached, because parsing all public CAs blocks the thread for 40 ms.
  if (cachedTls?.authorities !== authorities)
    cachedTls = { authorities, context: createSecureContext({ ca: [...rootCertificates, authorities] }) };
  return { headers, secureContext: cachedTls.context };
}

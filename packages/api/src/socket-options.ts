/** What a WebSocket to another agent needs: this process's credential, and the authorities that it trusts. */
import { createSecureContext, rootCertificates, type SecureContext } from "node:tls";
import { currentIdentity } from "./client-identity.js";

export interface SocketOptions {
  readonly headers: Record<string, string>;
  readonly secureContext?: SecureContext;
}

let last: { readonly authorities: string; readonly context: SecureContext } | undefined;

export async function socketOptions(api: string): Promise<SocketOptions> {
  const authorization = await currentIdentity()?.authorize(api);
  const headers = authorization === undefined ? {} : { authorization };
  const authorities = api.startsWith("https:") ? currentIdentity()?.authorities() : undefined;
  if (authorities === undefined) return { headers };
  // Parsing all public authorities blocks the thread for 40 ms.
  if (last?.authorities !== authorities)
    last = { authorities, context: createSecureContext({ ca: [...rootCertificates, authorities] }) };
  return { headers, secureContext: last.context };
}

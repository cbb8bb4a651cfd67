/** Finds out which node runs at a member's address. */
import { once } from "node:events";
import { connect } from "node:tls";
import type { NodeId } from "@patina/base";
import { canonicalHost, memberNameOf } from "@patina/security";

/** A host that enrols waits 15 seconds for the signer. */
const ANSWER_WITHIN_MS = 5000;

/** Undefined if no agent answers. The certificate is not verified: nothing is sent, and a false one can only delay a host. */
export async function nodeAt(api: string): Promise<NodeId | undefined> {
  const { hostname, port } = new URL(api);
  const host = canonicalHost(hostname) ?? hostname;
  const socket = connect({ host, port: port === "" ? 443 : Number(port), rejectUnauthorized: false });
  socket.on("error", () => undefined); // The wait below meets the error itself.
  try {
    await once(socket, "secureConnect", { signal: AbortSignal.timeout(ANSWER_WITHIN_MS) });
    const leaf = socket.getPeerX509Certificate();
    return leaf && memberNameOf(leaf)?.node;
  } catch {
    return undefined;
  } finally {
    socket.destroy();
  }
}

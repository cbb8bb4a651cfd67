/**
 * Finds out which node is running at an API address, by reading the node id from its TLS certificate. A signer uses
 * this when an enrolling host has the node id of an existing member. If that member still responds at its old address,
 * the new host is running from a copy of its disk.
 */
import { once } from "node:events";
import { connect } from "node:tls";
import type { NodeId } from "@patina/base";
import { canonicalHost, memberNameOf } from "@patina/security";

/** This must stay well below the 15 seconds that an enrolling host waits for the signer. */
const ANSWER_WITHIN_MS = 5000;

/**
 * Returns undefined if no agent responds. The certificate is not verified, because no data is sent, and a forged
 * certificate could only delay an enrolment.
 */
export async function nodeAt(api: string): Promise<NodeId | undefined> {
  const { hostname, port } = new URL(api);
  const host = canonicalHost(hostname) ?? hostname;
  const socket = connect({ host, port: port === "" ? 443 : Number(port), rejectUnauthorized: false });
  socket.on("error", () => undefined); // The `once` below handles the error.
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

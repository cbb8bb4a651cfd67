/**
 * Identifies the agent behind an SSH tunnel or a published port. A URL such as `https://localhost:9000` does not match
 * the agent's certificate, so the first request fails. This file reads the host names from that certificate, and fleet
 * discovery then retries with each as the expected name.
 */
import { once } from "node:events";
import { isIP } from "node:net";
import { connect } from "node:tls";
import { authoritiesOfCaller } from "@patina/operator";
import { hostNamesOf, memberNameOf, sharedNameOf } from "@patina/security";

const CONNECTED_WITHIN_MS = 5000;
const NAMES_MAX = 4;

/**
 * Returns the host names of the member at `url`, provided that one of the user's CAs signed its certificate. Only IP
 * addresses and `localhost` are inspected, because a mismatch for a real host name suggests a wrong server. No
 * credential is sent.
 */
export async function fetchCertHostNames(url: string): Promise<string[]> {
  const { protocol, hostname, port } = new URL(url);
  const host = hostname.replace(/^\[|]$/g, ""); // A URL has brackets around an IPv6 address.
  const ca = authoritiesOfCaller(process.env);
  if (protocol !== "https:" || ca === "" || (isIP(host) === 0 && host !== "localhost")) return [];
  // Only the name check is skipped. The certificate must still be signed by one of the user's CAs.
  const socket = connect({ host, port: Number(port || 443), ca, checkServerIdentity: () => undefined });
  try {
    await once(socket, "secureConnect", { signal: AbortSignal.timeout(CONNECTED_WITHIN_MS) });
    const certificate = socket.getPeerX509Certificate();
    const member = certificate && memberNameOf(certificate);
    if (certificate === undefined || member === undefined) return [];
    // The name that all members share is excluded, because a credential signed for it could be replayed at every
    // member.
    const hostNames = hostNamesOf(certificate).filter((name) => name !== sharedNameOf(member.cluster));
    return hostNames.slice(0, NAMES_MAX);
  } catch {
    return []; // The caller reports its first error.
  } finally {
    socket.destroy();
  }
}

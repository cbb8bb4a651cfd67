/** Finds out which agent is behind a tunnel or a published port, whose address is in no certificate. */
import { once } from "node:events";
import { isIP } from "node:net";
import { connect } from "node:tls";
import { authoritiesOfCaller } from "@patina/operator";
import { hostNamesOf, memberNameOf, sharedNameOf } from "@patina/security";

const CONNECTED_WITHIN_MS = 5000;
const NAMES_MAX = 4;

/**
 * The names of the member that answers at `url`, if one of the caller's own authorities has certified it. None for a URL with a host name,
 * since a name that is missing from the certificate is a sign of a wrong server. No credential is sent.
 */
export async function namesBehind(url: string): Promise<string[]> {
  const { protocol, hostname, port } = new URL(url);
  const [host, ca] = [hostname.replace(/^\[|]$/g, ""), authoritiesOfCaller(process.env)];
  if (protocol !== "https:" || ca === "" || (isIP(host) === 0 && host !== "localhost")) return [];
  const socket = connect({ host, port: Number(port || 443), ca, checkServerIdentity: () => undefined });
  try {
    await once(socket, "secureConnect", { signal: AbortSignal.timeout(CONNECTED_WITHIN_MS) });
    const certificate = socket.getPeerX509Certificate();
    const member = certificate && memberNameOf(certificate);
    if (certificate === undefined || member === undefined) return [];
    // An identity that is signed for the shared name would hold at every member.
    const own = hostNamesOf(certificate).filter((name) => name !== sharedNameOf(member.cluster));
    return own.slice(0, NAMES_MAX);
  } catch {
    return []; // The caller reports its first error.
  } finally {
    socket.destroy();
  }
}

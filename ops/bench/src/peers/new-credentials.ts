/** Creates a certificate for one node, which both ends of a measured stream use. */
import { newNodeId, systemNow } from "@patina/system";
import { createAuthority, issueCertificate, type parseCredentials } from "@patina/security";

const HOUR_MS = 3_600_000;

/** The texts that `parseCredentials` reads. They can be passed to another process. */
export async function newCredentials(node: string): Promise<Parameters<typeof parseCredentials>[0]> {
  const nowMs = systemNow().wallMs;
  const validity = { fromMs: nowMs - HOUR_MS, untilMs: nowMs + HOUR_MS };
  const authority = await createAuthority("bench", validity, newNodeId());
  const pair = await issueCertificate(authority, { role: "regional", node }, validity, newNodeId());
  return { ca: authority.certificate, ...pair };
}

/**
 * An object store records which fleet owns its checkpoints, so that another fleet cannot write there by mistake. This
 * file derives an agent's side of that check from its TLS credentials: the CAs that it trusts, and its node id. The
 * result is called a claimant.
 */
import type { Claimant } from "@patina/checkpoint";
import { issuingCaFingerprint, type Credentials, fingerprintsOf } from "@patina/security";

/**
 * All fleets without TLS share this identity. They have no CA to tell them apart, and their node ids change with each
 * new disk.
 */
export const PLAINTEXT: Claimant = { authorities: ["plaintext"], nodes: [] };

export function ownershipEvidenceOf(credentials: Credentials | undefined): Claimant {
  if (credentials === undefined) return PLAINTEXT;
  return {
    authorities: fingerprintsOf(credentials.ca),
    issuer: issuingCaFingerprint(credentials),
    nodes: [credentials.self.node],
  };
}

/**
 * An object store records which fleet owns its checkpoints, so that another fleet cannot write there by mistake. This
 * file derives the evidence that an agent belongs to the owning fleet (a `Claimant`) from its TLS credentials: the CAs
 * that it trusts, the CA that issued its certificate, and its node id.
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

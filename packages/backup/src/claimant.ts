/** How an agent shows to a store which fleet it belongs to. */
import type { Claimant } from "@patina/checkpoint";
import { authorityOf, type Credentials, fingerprintsOf } from "@patina/security";

/** Fleets without certificates cannot be told apart, and their nodes get new ids with new disks. */
export const PLAINTEXT: Claimant = { authorities: ["plaintext"], nodes: [] };

export function claimantOf(credentials: Credentials | undefined): Claimant {
  if (credentials === undefined) return PLAINTEXT;
  return {
    authorities: fingerprintsOf(credentials.ca),
    issuer: authorityOf(credentials),
    nodes: [credentials.self.node],
  };
}

/**
 * Identifies the operator's fleet to a checkpoint store. Before a command changes a store, it checks that the
 * checkpoints there belong to this fleet and not to another one. The evidence, called a claimant, consists of the
 * fingerprints of the cluster's CAs and the ids of its nodes. This file collects both from the operator's local files.
 */
import { X509Certificate } from "node:crypto";
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import type { Claimant } from "@patina/checkpoint";
import { agentsOfCluster, type Fleet } from "@patina/operator";
import { fingerprintsOf, memberNameOf } from "@patina/security";
import { decodePem } from "@patina/system";

export function storeOwnershipEvidence(fleet: Fleet, cluster: string): Claimant {
  // The local fleet of `npm start` keeps its CA beside its agents' directories. PATINA_IDENTITY is ignored for it,
  // because it may be meant for another fleet.
  const nodeDir = agentsOfCluster(fleet, cluster)[0]?.node_dir;
  if (nodeDir !== undefined)
    return { authorities: readCaFingerprints(join(nodeDir, "../../authority/ca.crt")), nodes: [] };
  const identity = fleet.identity ?? process.env["PATINA_IDENTITY"];
  if (identity === undefined) return { authorities: [], nodes: [] };
  // If the identity is inside a fleet directory, the member certificates there give the node ids, which can include
  // removed hosts.
  const members = join(dirname(identity), "members", cluster);
  const certificates = existsSync(members) ? readdirSync(members).map((name) => join(members, name, "member.crt")) : [];
  const nodes = certificates
    .filter(existsSync)
    .flatMap((path) => memberNameOf(new X509Certificate(readFileSync(path)))?.node ?? []);
  return { authorities: readCaFingerprints(join(identity, `${cluster}.ca.crt`)), nodes };
}

/** Returns the fingerprints of the CA certificates in a PEM file, or an empty list if the file does not exist. */
export function readCaFingerprints(path: string): string[] {
  return existsSync(path) ? fingerprintsOf(decodePem(readFileSync(path), path)) : [];
}

/** What the operator's own files show of a fleet, so that a command can tell whether a checkpoint store is this fleet's. */
import { X509Certificate } from "node:crypto";
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import type { Claimant } from "@patina/checkpoint";
import { agentsOfCluster, type Fleet } from "@patina/operator";
import { fingerprintsOf, memberNameOf } from "@patina/security";
import { decodePem } from "@patina/system";

export function operatorClaimant(fleet: Fleet, cluster: string): Claimant {
  // The fleet of `npm start` has its authority beside its agents' directories. PATINA_IDENTITY may then be meant for another fleet.
  const nodeDir = agentsOfCluster(fleet, cluster)[0]?.node_dir;
  if (nodeDir !== undefined) return { authorities: authoritiesIn(join(nodeDir, "../../authority/ca.crt")), nodes: [] };
  const identity = fleet.identity ?? process.env["PATINA_IDENTITY"];
  if (identity === undefined) return { authorities: [], nodes: [] };
  // In the directory of `patina fleet`, certificates stay when their hosts are removed.
  const members = join(dirname(identity), "members", cluster);
  const certificates = existsSync(members) ? readdirSync(members).map((name) => join(members, name, "member.crt")) : [];
  const nodes = certificates
    .filter(existsSync)
    .flatMap((path) => memberNameOf(new X509Certificate(readFileSync(path)))?.node ?? []);
  return { authorities: authoritiesIn(join(identity, `${cluster}.ca.crt`)), nodes };
}

/** None if the file does not exist. */
export function authoritiesIn(path: string): string[] {
  return existsSync(path) ? fingerprintsOf(decodePem(readFileSync(path), path)) : [];
}

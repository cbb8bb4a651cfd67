/**
 * Secures a local fleet like a real one. Each cluster has its own authority, so that a certificate of one region is worthless
 * in another. Existing files are kept, and certificates are renewed before they expire.
 */
import { join } from "node:path";
import { DataDir } from "@patina/data-dir";
import {
  AUTHORITY_DAYS,
  type AuthorityDir,
  createAuthorityDir,
  ensureMember,
  isAuthorityDir,
  MEMBER_DAYS,
  openAuthorityDir,
} from "@patina/provisioning";
import { writePublic } from "@patina/system";
import type { Layout } from "./layout.js";

const LOCAL_HOSTS = ["localhost", "127.0.0.1"];

export async function secureFleet({ dir, bordersDir, routersDir, agents }: Layout): Promise<void> {
  const clusters = [...new Set(agents.map(({ cluster }) => cluster))];
  await Promise.all(
    clusters.map(async (cluster) => {
      const authority = await ensureAuthority(authorityDirOf(dir, cluster), cluster);
      const members = agents.filter((agent) => agent.cluster === cluster);
      // Each tier recognizes the members of the other one by their certificates.
      const isRegion = members.some(({ role }) => role === "regional");
      writePublic(join(isRegion ? bordersDir : routersDir, `${cluster}.crt`), authority.trusted);
      await Promise.all(
        members.map(async ({ role, tls_dir: tlsDir, node_dir: nodeDir }) => {
          const node = DataDir.nodeIdIn(nodeDir);
          await ensureMember(tlsDir, authority, { role, node, days: MEMBER_DAYS, hosts: LOCAL_HOSTS });
        }),
      );
    }),
  );
}

/** The directory of a cluster's authority in a local fleet. */
function authorityDirOf(dir: string, cluster: string): string {
  return join(dir, cluster, "authority");
}

async function ensureAuthority(dir: string, cluster: string): Promise<AuthorityDir> {
  if (isAuthorityDir(dir)) return openAuthorityDir(dir);
  return createAuthorityDir(dir, { cluster, days: AUTHORITY_DAYS, replace: false });
}

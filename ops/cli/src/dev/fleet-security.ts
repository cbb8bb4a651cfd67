/**
 * Creates the CAs and certificates for the local fleet of `patina dev`, so that its agents authenticate each other as
 * in production. Each cluster has its own CA, so one region's certificate is useless in another. Existing files are
 * kept, and certificates are renewed before they expire.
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
import type { Layout } from "./layout.ts";

const LOCAL_HOSTS = ["localhost", "127.0.0.1"];

export async function secureFleet({ dir, bordersDir, routersDir, agents }: Layout): Promise<void> {
  const clusters = [...new Set(agents.map(({ cluster }) => cluster))];
  await Promise.all(
    clusters.map(async (cluster) => {
      const authority = await ensureAuthority(authorityDirOf(dir, cluster), cluster);
      const members = agents.filter((agent) => agent.cluster === cluster);
      // Routers and workers authenticate each other, so each tier gets the other tier's CA certificates.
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

/** Returns the directory of a cluster's CA in a local fleet. */
function authorityDirOf(dir: string, cluster: string): string {
  return join(dir, cluster, "authority");
}

async function ensureAuthority(dir: string, cluster: string): Promise<AuthorityDir> {
  if (isAuthorityDir(dir)) return openAuthorityDir(dir);
  return createAuthorityDir(dir, { cluster, days: AUTHORITY_DAYS, replace: false });
}

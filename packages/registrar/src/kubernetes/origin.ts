/**
 * Identifies a Kubernetes cluster by the CA of its API server. Each pod's row records that CA as its "origin". If two
 * clusters are registered under the same name by mistake, the second `patina register` process (the registrar)
 * therefore exits, instead of deleting the first cluster's rows. A namespace's id could identify a cluster too, but
 * reading it would need a permission outside the watched namespace.
 */
import { createHash, X509Certificate } from "node:crypto";
import type { TLSSocket } from "node:tls";
import type { PatinaClient } from "@patina/api/client";
import { AppError } from "@patina/base";
import { NO_WORKER, rowPrefix, sourceOfCluster } from "@patina/endpoints";

/** The key in a row's `meta` column that holds the CA's fingerprint. */
export const ORIGIN_KEY = "cluster_ca";
const FINGERPRINT_DIGITS = 16;

export interface ClusterIdentity {
  /** The fingerprint of the CA that signed the API server's certificate. */
  readonly signer: string;
  /** The fingerprints of all CAs in `ca.crt`. During a rotation, the file has both the old and the new CA. */
  readonly trusted: readonly string[];
}

/** The registrar exits on this error instead of retrying, because only an operator can fix its cause. */
export class OriginError extends AppError {}

export function originOf(socket: TLSSocket, authoritiesPem: string): ClusterIdentity {
  let root = socket.getPeerCertificate(true);
  // Follow the chain up to the root certificate, which is its own issuer.
  while (root.issuerCertificate && root.issuerCertificate !== root) root = root.issuerCertificate;
  const signer = fingerprintOf(root.raw);
  const certificates = authoritiesPem.match(/-----BEGIN CERTIFICATE-----[^]+?-----END CERTIFICATE-----/g) ?? [];
  return { signer, trusted: [signer, ...certificates.map(fingerprintOf)] };
}

/** Hashes only the public key, so that renewing the certificate does not change the fingerprint. */
function fingerprintOf(certificate: string | Buffer): string {
  const key = new X509Certificate(certificate).publicKey.export({ type: "spki", format: "der" });
  return createHash("sha256").update(key).digest("hex").slice(0, FINGERPRINT_DIGITS);
}

/**
 * Throws if rows under this cluster name came from another cluster. It checks all namespaces, because a heartbeat for
 * the whole cluster covers all of them. `columns` are those of `machines`, the table with the pods' rows.
 */
export async function assertNoOtherClusterRows(
  client: PatinaClient,
  cluster: string,
  { signer, trusted }: ClusterIdentity,
  columns: readonly string[],
): Promise<void> {
  if (!columns.includes("meta"))
    throw new OriginError("schema-invalid", "machines has no column meta, in which a pod's row names its cluster", {
      hint: "Add `meta TEXT NOT NULL DEFAULT ''` to the table with `patina schema apply FILE --region REGION`.",
    });
  // A pod's row has no worker, and its id begins with a prefix that contains the cluster's name.
  const prefix = rowPrefix(NO_WORKER, sourceOfCluster(cluster) ?? "");
  const sql = `SELECT id, origin FROM (
      SELECT id, CASE WHEN json_valid(meta) THEN json_extract(meta, '$.${ORIGIN_KEY}') END AS origin
      FROM machines WHERE worker = '' AND instr(id, ?) = 1
    ) WHERE origin IS NOT NULL AND origin NOT IN (${trusted.map(() => "?").join()}) LIMIT 1`;
  const [foreignRow] = (await client.query([sql, [prefix, ...trusted]])).rows;
  if (foreignRow === undefined) return;
  const [id, origin] = foreignRow.map(String);
  throw new OriginError(
    "name-taken",
    `another Kubernetes cluster has rows under the name ${cluster}: ${id} came from the CA ${origin}, and this API server has ${signer}`,
    {
      hint: `Give this cluster another name. If it was rebuilt or has a new CA, delete the old rows with \`patina register --kubernetes ${cluster} --leave\`, and start again.`,
    },
  );
}

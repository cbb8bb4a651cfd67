/**
 * Checks the local files that an agent's configuration refers to: the schema, the agent's certificate, other clusters'
 * CA certificates ("authorities") and the data directory. `check-agent.ts` calls these functions, and collects the
 * problems and notes that they return or throw.
 */
import { X509Certificate } from "node:crypto";
import { accessSync, constants, existsSync } from "node:fs";
import { isIP } from "node:net";
import { dirname } from "node:path";
import { messageOf } from "@patina/base";
import { type DaemonConfig, withoutDroppedIndexes } from "@patina/daemon";
import { DataDir } from "@patina/data-dir";
import { GLOBAL_CLUSTER } from "@patina/operator";
import {
  authorityClusterOf,
  type Credentials,
  readAuthorities,
  readSecurity,
  type Role,
  validityProblem,
} from "@patina/security";
import { parseSchema } from "@patina/database";
import { readSqlFiles, systemNow } from "@patina/system";
import { type Finding, note, problem } from "../finding.ts";

/** Throws for an invalid schema, instead of returning a problem. */
export function checkSchema({ schema }: Pick<DaemonConfig, "schema">): readonly Finding[] {
  if (schema === undefined) return [];
  const { sql, locate } = readSqlFiles(schema.paths, { code: "schema-invalid", hint: "Check schema.paths." });
  try {
    parseSchema(withoutDroppedIndexes(sql));
  } catch (thrown) {
    // `locate` makes the error name the original file and line.
    throw locate(thrown);
  }
  return [];
}

/** Reads the certificates like the agent does, or returns undefined without TLS. Throws `config-invalid`. */
export async function readCredentials(
  { gossip, cluster }: Pick<DaemonConfig, "gossip" | "cluster">,
  role: Role,
): Promise<Credentials | undefined> {
  const { tls, keyring } = gossip;
  if (tls === undefined || keyring === undefined) return undefined;
  return (await readSecurity({ ...tls, keyring }, cluster.name, role)).credentials;
}

/**
 * Whether the certificate has expired on a host that joined with a token ("enrolled"). Such a host's agent renews its
 * own certificate, so the agent must be allowed to start.
 */
function mustRenewAtStart({ isEnrolled, expiresMs }: Credentials): boolean {
  return isEnrolled && systemNow().wallMs >= expiresMs;
}

export function checkCertificate(credentials: Credentials, { api }: Pick<DaemonConfig, "api">): readonly Finding[] {
  const findings: Finding[] = [];
  const whyInvalid = validityProblem(credentials, systemNow().wallMs);
  if (mustRenewAtStart(credentials)) {
    findings.push(note("certificate", `${whyInvalid}, so the agent first asks a signer for a new one`));
  } else if (whyInvalid !== undefined) {
    findings.push(problem("certificate", whyInvalid, "Renew it: patina tls issue --ca DIR --out DIR --renew"));
  }
  const { advertise = "" } = api;
  if (!advertise.startsWith("https:")) return findings;
  const host = new URL(advertise).hostname.replace(/^\[|\]$/g, "");
  const leaf = new X509Certificate(credentials.certificate);
  const isNamed = (isIP(host) === 0 ? leaf.checkHost(host) : leaf.checkIP(host)) !== undefined;
  if (isNamed) return findings;
  return [
    ...findings,
    problem(
      "certificate",
      `it does not name ${host}, the host in api.advertise, so HTTPS clients reject it`,
      `Add the name: patina tls issue --ca DIR --out DIR --renew --host ${host}`,
    ),
  ];
}

/** Checks `dir`, the directory of other clusters' CA certificates. `key` is the name of its setting. */
export async function checkAuthorities(
  dir: string | undefined,
  key: string,
  isRegional: boolean,
): Promise<readonly Finding[]> {
  if (dir === undefined)
    return [note("access", `${key} is not set, so members of other clusters cannot call this agent`)];
  const { authorities, problems } = await readAuthorities(dir);
  const findings = [...problems.values()].map((text) => problem("access", text));
  const trustedClusters = [...authorities.values()].flat().map(authorityClusterOf);
  if (!isRegional || trustedClusters.includes(GLOBAL_CLUSTER)) return findings;
  const hint = `Copy the global tier's ca.crt to ${dir}/${GLOBAL_CLUSTER}.crt.`;
  return [
    ...findings,
    problem("access", `${dir} lacks the global tier's CA certificate, so routers are rejected`, hint),
  ];
}

/** Checks that the data directory is writable or can be created, and that it belongs to the certificate's node. */
export function checkDataDir(path: string, credentials: Credentials | undefined): readonly Finding[] {
  let nearestExisting = path;
  while (!existsSync(nearestExisting) && nearestExisting !== dirname(nearestExisting))
    nearestExisting = dirname(nearestExisting);
  try {
    accessSync(nearestExisting, constants.W_OK);
  } catch (cause) {
    return [
      problem(
        "data directory",
        `node_dir: ${messageOf(cause)}`,
        "Run the check as the agent's user, or change the owner.",
      ),
    ];
  }
  const node = DataDir.nodeIdIn(path);
  const certificateNode = credentials?.self.node;
  if (node === undefined || certificateNode === undefined || node === certificateNode) return [];
  return [
    problem(
      "data directory",
      `${path} belongs to node ${node}, and the certificate names node ${certificateNode}`,
      "Issue a certificate for this node: patina tls issue --ca DIR --out DIR --node-dir DIR, or name another directory.",
    ),
  ];
}

/**
 * Issues and renews the certificate that makes an agent a member of its cluster. `patina tls`, `patina fleet` and
 * `patina dev` use this to fill a directory with all the key material that one agent needs:
 *
 *   member.crt, member.key    the member's certificate, which contains its node id, and its private key
 *   ca.crt, keyring.json      copies of the cluster's CA certificates and gossip keys
 */
import { X509Certificate } from "node:crypto";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { AppError, type NodeId } from "@patina/base";
import {
  expiryOf,
  hasSignerUri,
  hostNamesOf,
  issueCertificate,
  type MemberName,
  memberNameOf,
  type Role,
} from "@patina/security";
import { newNodeId, systemNow, writePublic, writeSecret, writeTogether } from "@patina/system";
import type { AuthorityDir } from "./authority-dir.ts";
import { readCertificate } from "./read-certificate.ts";
import { DAY_MS, validFor } from "./validity.ts";

export interface NewMember {
  readonly role: Role;
  /**
   * The node id, which defaults to a new one. An agent with an empty data directory takes its id from its certificate.
   */
  readonly node?: NodeId | undefined;
  readonly days: number;
  /** The host's DNS names and IP addresses, for HTTPS. */
  readonly hosts?: readonly string[];
  /** Whether the member issues certificates to hosts that enrol. */
  readonly isSigner?: boolean | undefined;
}

interface ExistingMember {
  readonly certificate: X509Certificate;
  readonly name: MemberName;
}

export interface MemberPaths {
  readonly ca: string;
  readonly cert: string;
  readonly key: string;
  readonly keyring: string;
}

/** Certificates are renewed this long before they expire, which is before agents start to warn about them. */
const RENEW_BEFORE_MS = 45 * DAY_MS;

export function memberPathsIn(dir: string): MemberPaths {
  return {
    ca: join(dir, "ca.crt"),
    cert: join(dir, "member.crt"),
    key: join(dir, "member.key"),
    keyring: join(dir, "keyring.json"),
  };
}

export interface IssuedMember extends MemberName {
  /** When the certificate expires, in Unix ms. */
  readonly untilMs: number;
  /** True if the certificate expires earlier than requested, because its CA expires then. */
  readonly isCutShort: boolean;
}

/**
 * Throws `data-dir-not-empty` if the directory has a certificate, and `config-invalid` if the authority has expired.
 */
export async function issueMember(dir: string, from: AuthorityDir, member: NewMember): Promise<IssuedMember> {
  if (existsSync(memberPathsIn(dir).cert)) {
    throw new AppError("data-dir-not-empty", `${dir} already has a certificate`, {
      hint: "Add --renew for a new certificate and key for the same member, or name another directory.",
    });
  }
  return issueInto(dir, from, member);
}

/**
 * Issues a new certificate and key for the same member. Throws `config-invalid` if there is none, or if it belongs to
 * another cluster.
 */
export async function renewMember(
  dir: string,
  from: AuthorityDir,
  { days, hosts, isSigner }: Pick<NewMember, "days" | "isSigner"> & { readonly hosts: readonly string[] | undefined },
): Promise<IssuedMember> {
  const { name, certificate } = readMember(dir);
  const { role, node, cluster } = name;
  if (cluster !== from.authority.cluster) {
    throw new AppError("config-invalid", `${dir} is a member of ${cluster}, not of ${from.authority.cluster}`);
  }
  return issueInto(dir, from, {
    role,
    node,
    days,
    hosts: hosts ?? hostNamesOf(certificate),
    isSigner: isSigner ?? hasSignerUri(certificate),
  });
}

/**
 * Brings the directory up to date with the CA. It issues a certificate if the existing one is missing, expires soon,
 * comes from another CA, or no longer matches the member.
 */
export async function ensureMember(dir: string, from: AuthorityDir, member: NewMember): Promise<void> {
  const { cert, ca, keyring } = memberPathsIn(dir);
  const existing = existsSync(cert) ? readMember(dir) : undefined;
  const node = member.node ?? existing?.name.node;
  const wanted = { ...member, node };
  if (existing === undefined || needsReissue(existing, from, wanted)) await issueInto(dir, from, wanted);
  writePublic(ca, from.trusted);
  writeSecret(keyring, from.keyring);
}

function needsReissue({ certificate, name }: ExistingMember, from: AuthorityDir, wanted: NewMember): boolean {
  const isFromCurrentCa = certificate.verify(new X509Certificate(from.authority.certificate).publicKey);
  const isValidLongEnough = expiryOf(certificate) > systemNow().wallMs + RENEW_BEFORE_MS;
  if (!isFromCurrentCa || !isValidLongEnough) return true;
  const certifiedHosts = hostNamesOf(certificate);
  const hasAllHostNames = (wanted.hosts ?? []).every((host) => certifiedHosts.includes(host));
  const hasOtherNodeId = name.node !== wanted.node;
  if (hasOtherNodeId) return true;
  const isCertifiedAsSigner = hasSignerUri(certificate);
  const shouldBeSigner = wanted.isSigner === true;
  return !hasAllHostNames || isCertifiedAsSigner !== shouldBeSigner;
}

async function issueInto(dir: string, from: AuthorityDir, member: NewMember): Promise<IssuedMember> {
  const { role, node = newNodeId(), days, hosts = [], isSigner } = member;
  const { wallMs } = systemNow();
  const caExpiryMs = expiryOf(new X509Certificate(from.authority.certificate));
  if (caExpiryMs <= wallMs) {
    throw new AppError("config-invalid", `the CA expired at ${new Date(caExpiryMs).toISOString()}`, {
      hint: "Make a new CA, and copy its ca.crt to every member first: patina tls ca DIR --region NAME --replace",
    });
  }
  const wanted = validFor(days, wallMs);
  const untilMs = Math.min(wanted.untilMs, caExpiryMs);
  const subject = { role, node, hosts, isSigner };
  const serialNumber = newNodeId(); // Only its randomness matters; it is unrelated to the member's node id.
  const issued = await issueCertificate(from.authority, subject, { ...wanted, untilMs }, serialNumber);
  writeTogether(dir, from.authority.cluster, [
    { name: "ca.crt", text: from.trusted, secret: false },
    { name: "keyring.json", text: from.keyring, secret: true },
    { name: "member.key", text: issued.key, secret: true },
    { name: "member.crt", text: issued.certificate, secret: false },
  ]);
  return { cluster: from.authority.cluster, role, node, untilMs, isCutShort: untilMs < wanted.untilMs };
}

function readMember(dir: string): ExistingMember {
  const { cert } = memberPathsIn(dir);
  if (existsSync(cert)) {
    const certificate = readCertificate(readFileSync(cert), cert);
    const name = memberNameOf(certificate);
    if (name !== undefined) return { certificate, name };
  }
  throw new AppError("config-invalid", `${cert} is not a member's certificate`, { hint: "Issue one without --renew." });
}

/**
 * Creates and reads the directory of a cluster's certificate authority (CA), for `patina tls` and `patina fleet`.
 * Anyone who has this directory can create members, so it must be kept off the agents' hosts. A region can also have a
 * second CA for its signers, the workers that issue certificates to enrolling hosts.
 *
 *   ca.crt         the CA certificates that members trust: the current one first, then the one it replaced
 *   ca.key         the private key that signs certificates
 *   signers.pem    the signers' CA certificate and key, if any. That certificate is also in ca.crt.
 *   keyring.json   the keys that encrypt gossip datagrams, which all members share
 */
import { X509Certificate } from "node:crypto";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { AppError } from "@patina/base";
import {
  type Authority,
  authoritiesIn,
  authorityClusterOf,
  createAuthority,
  expiryOf,
  formatKeyring,
  isSignersAuthority,
  newKeyring,
  openAuthority,
  openAuthorityFile,
  readSecret,
} from "@patina/security";
import {
  decodePem,
  type NamedFile,
  newKey,
  newNodeId as newSerialNumber,
  systemNow,
  writePublic,
  writeSecret,
  writeTogether,
} from "@patina/system";
import { readCertificate } from "./read-certificate.ts";
import { validFor } from "./validity.ts";

export interface AuthorityDir {
  readonly authority: Authority;
  /** The content of `ca.crt`. */
  readonly trusted: string;
  /** The content of `keyring.json`. */
  readonly keyring: string;
}

export interface NewAuthority {
  readonly cluster: string;
  readonly days: number;
  /** Whether to replace an existing CA. The old CA stays trusted, so that members can switch one by one. */
  readonly replace: boolean;
  /** The new content of `keyring.json`. It is given only for a rotation of all the cluster's keys. */
  readonly rotatedKeyring?: string;
}

const CERTIFICATE = /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----\n?/;

/**
 * Gives the cluster a new CA, in one of three situations:
 *
 *   first setup    The directory also gets its first gossip key.
 *   replacement    The old CA stays trusted, and the result has `takesOver`. This works even if the old key is lost.
 *   rotation       As in a replacement, but the gossip keyring and any signers' CA are new too.
 *
 * Throws `data-dir-not-empty` if a CA exists and `replace` is false.
 */
export async function createAuthorityDir(
  dir: string,
  { cluster, days, replace, rotatedKeyring }: NewAuthority,
): Promise<AuthorityDir & { readonly takesOver: boolean }> {
  const { crt, key, keyring, signers } = pathsIn(dir);
  const isRotation = rotatedKeyring !== undefined;
  const hasCa = existsSync(crt) || existsSync(key);
  if (hasCa && !replace) {
    throw new AppError("data-dir-not-empty", `${dir} already has a CA`, {
      hint: "Add --replace to create a new CA. Members trust both until the next replacement.",
    });
  }

  // Build the list of trusted certificates. In a new directory, that is only the new CA.
  const newCa = await createAuthority(cluster, validFor(days, systemNow().wallMs), newSerialNumber());
  const oldCertificate = certificateToReplace(dir, cluster);
  // A replacement also keeps the old CA and its signers' CAs, because hosts still have certificates from them.
  const stillTrusted = oldCertificate === undefined ? "" : oldCertificate + readSignersCertificates(crt);
  const replacesSignersCa = isRotation && existsSync(signers);
  const newSignersCa = replacesSignersCa ? await newSignersAuthority(cluster, newCa.certificate) : undefined;
  const trusted = newCa.certificate + stillTrusted + (newSignersCa?.certificate ?? "");

  const files: NamedFile[] = [];
  if (isRotation || !existsSync(keyring))
    files.push({ name: "keyring.json", text: rotatedKeyring ?? formatKeyring(newKeyring(newKey())), secret: true });
  files.push({ name: "ca.key", text: newCa.key, secret: true }, { name: "ca.crt", text: trusted, secret: false });
  if (newSignersCa !== undefined)
    files.push({ name: "signers.pem", text: newSignersCa.certificate + newSignersCa.key, secret: true });

  // Keep a copy of the CA that is being replaced.
  if (existsSync(crt)) writePublic(`${crt}.replaced`, readFileSync(crt, "utf8"));
  if (existsSync(key)) writeSecret(`${key}.replaced`, readFileSync(key, "utf8"));
  writeTogether(dir, cluster, files);
  return { ...(await openAuthorityDir(dir)), takesOver: oldCertificate !== undefined };
}

/** Returns the PEM text of all signers' CAs in a file of certificates. */
function readSignersCertificates(path: string): string {
  const certificates = authoritiesIn({ ca: decodePem(readFileSync(path), path) });
  return certificates.filter(isSignersAuthority).join("");
}

/** Returns the directory's current CA certificate, if any. Throws `bad-request` if it is another cluster's. */
function certificateToReplace(dir: string, cluster: string): string | undefined {
  const certificate = firstCertificateIn(pathsIn(dir).crt);
  if (certificate === undefined) return undefined;
  const oldCluster = authorityClusterOf(new X509Certificate(certificate));
  if (oldCluster === cluster) return certificate;
  throw new AppError("bad-request", `${dir} is the CA of ${oldCluster ?? "no cluster"}, not of ${cluster}`);
}

/**
 * Returns the signers' CA, or undefined if the cluster never had a signer. Throws `config-invalid` for a damaged file.
 */
export async function signersAuthorityIn(dir: string): Promise<Authority | undefined> {
  const { signers } = pathsIn(dir);
  return existsSync(signers) ? openAuthorityFile(await readSecret(signers, "the signers' CA"), signers) : undefined;
}

/** Creates a signers' CA that expires together with the cluster's CA. An earlier signers' CA stays trusted. */
export async function createSignersAuthority(dir: string): Promise<void> {
  const { crt, signers } = pathsIn(dir);
  const { authority, trusted } = await openAuthorityDir(dir);
  const newCa = await newSignersAuthority(authority.cluster, authority.certificate);
  // Write `ca.crt` first. An interruption then leaves only a trusted certificate without a key, which is harmless.
  writePublic(crt, `${trusted.trimEnd()}\n${newCa.certificate}`);
  writeSecret(signers, newCa.certificate + newCa.key);
}

async function newSignersAuthority(cluster: string, clusterCaCertificate: string): ReturnType<typeof createAuthority> {
  const startingNow = validFor(0, systemNow().wallMs);
  const validity = { ...startingNow, untilMs: expiryOf(new X509Certificate(clusterCaCertificate)) };
  return createAuthority(cluster, validity, newSerialNumber(), "signers");
}

/** Leaves only the cluster's current CA and the current signers' CA in `ca.crt`. */
export async function stopTrustingReplacedCas(dir: string): Promise<void> {
  const currentCas = [(await openAuthorityDir(dir)).authority, await signersAuthorityIn(dir)];
  writePublic(pathsIn(dir).crt, currentCas.map((each) => each?.certificate ?? "").join(""));
}

export function isAuthorityDir(dir: string): boolean {
  return existsSync(pathsIn(dir).crt);
}

/** Throws `config-invalid` if a file is missing or damaged. */
export async function openAuthorityDir(dir: string): Promise<AuthorityDir> {
  const { crt, key, keyring } = pathsIn(dir);
  if (!existsSync(crt)) {
    throw new AppError("config-invalid", `there is no CA in ${dir}`, {
      hint: "Make one: patina tls ca DIR --region NAME",
    });
  }
  if (!existsSync(key)) {
    throw new AppError("config-invalid", `${key} is missing, so no certificate can be issued`, {
      hint: `Copy it from its backup, or make a new CA: patina tls ca ${dir} --region NAME --replace`,
    });
  }
  if (!existsSync(keyring)) {
    throw new AppError("config-invalid", `${keyring} is missing`, {
      hint: "Copy it from any member: all members have the same file.",
    });
  }
  const trusted = decodePem(readFileSync(crt), crt);
  const certificate = firstCertificateIn(crt) ?? "";
  return {
    authority: openAuthority({ certificate, key: await readSecret(key, "the CA's key") }, dir),
    trusted,
    keyring: await readSecret(keyring, "the keyring"),
  };
}

/** Returns the file's first certificate, or undefined without a file. Throws `config-invalid` if it is damaged. */
function firstCertificateIn(path: string): string | undefined {
  if (!existsSync(path)) return undefined;
  const [pem = ""] = CERTIFICATE.exec(decodePem(readFileSync(path), path)) ?? [];
  // The certificate is parsed only to validate it.
  readCertificate(pem, path);
  return pem;
}

function pathsIn(dir: string): Readonly<Record<"crt" | "key" | "keyring" | "signers", string>> {
  return {
    crt: join(dir, "ca.crt"),
    key: join(dir, "ca.key"),
    keyring: join(dir, "keyring.json"),
    signers: join(dir, "signers.pem"),
  };
}

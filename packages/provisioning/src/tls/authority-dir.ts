/**
 * The directory of a cluster's certificate authority. Anyone who has it can create members, so keep it off their hosts.
 *
 *   ca.crt         the authorities that members trust: the present one first, then the one it replaced
 *   ca.key         signs certificates
 *   signers.pem    in a region with signers: their authority and its key. ca.crt has its certificate too
 *   keyring.json   the keys that encrypt datagrams, the same for every member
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
  newNodeId,
  systemNow,
  writePublic,
  writeSecret,
  writeTogether,
} from "@patina/system";
import { readCertificate } from "./read-certificate.js";
import { validFor } from "./validity.js";

export interface AuthorityDir {
  readonly authority: Authority;
  /** The trusted certificates and the keyring, which every member needs. */
  readonly trusted: string;
  readonly keyring: string;
}

export interface NewAuthority {
  readonly cluster: string;
  readonly days: number;
  /** Replaces an existing authority. Its certificate stays trusted, so that members can switch one by one. */
  readonly replace: boolean;
  /** The keyring of a rotation's first round. It arrives together with the new authority, and the signers get a new one too. */
  readonly rotatedKeyring?: string;
}

const CERTIFICATE = /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----\n?/;

/**
 * Throws `data-dir-not-empty` if an authority exists and `replace` is false. A replacement needs only the certificate of the
 * old authority, since a lost key is a reason to replace it.
 */
export async function createAuthorityDir(
  dir: string,
  { cluster, days, replace, rotatedKeyring }: NewAuthority,
): Promise<AuthorityDir & { readonly takesOver: boolean }> {
  const { crt, key, keyring } = pathsIn(dir);
  const isThere = existsSync(crt) || existsSync(key);
  if (isThere && !replace) {
    throw new AppError("data-dir-not-empty", `${dir} already has an authority`, {
      hint: "Add --replace for a new authority. Members trust both until the next replacement.",
    });
  }
  const made = await createAuthority(cluster, validFor(days, systemNow().wallMs), newNodeId());
  const before = certificateIn(crt);
  const named = before && authorityClusterOf(new X509Certificate(before));
  if (before !== undefined && named !== cluster) {
    throw new AppError("bad-request", `${dir} is the authority of ${named ?? "no cluster"}, not of ${cluster}`);
  }
  const signers =
    before === undefined ? [] : authoritiesIn({ ca: decodePem(readFileSync(crt), crt) }).filter(isSignersAuthority);
  const hasSigners = rotatedKeyring !== undefined && existsSync(pathsIn(dir).signers);
  const forSigners = hasSigners ? await newSignersAuthority(cluster, made.certificate) : undefined;
  const ring = rotatedKeyring ?? (existsSync(keyring) ? undefined : formatKeyring(newKeyring(newKey())));
  const trusted = made.certificate + (before ?? "") + signers.join("") + (forSigners?.certificate ?? "");
  const secret = (name: string, text?: string): NamedFile[] =>
    text === undefined ? [] : [{ name, text, secret: true }];
  for (const [path, write] of [
    [crt, writePublic],
    [key, writeSecret],
  ] as const)
    if (existsSync(path)) write(`${path}.replaced`, readFileSync(path, "utf8"));
  writeTogether(dir, cluster, [
    ...secret("keyring.json", ring),
    ...secret("ca.key", made.key),
    { name: "ca.crt", text: trusted, secret: false },
    ...secret("signers.pem", forSigners && forSigners.certificate + forSigners.key),
  ]);
  return { ...(await openAuthorityDir(dir)), takesOver: before !== undefined };
}

/** The signers' authority; undefined in a cluster that never had a signer. Throws `config-invalid`. */
export async function signersAuthorityIn(dir: string): Promise<Authority | undefined> {
  const { signers } = pathsIn(dir);
  return existsSync(signers)
    ? openAuthorityFile(await readSecret(signers, "the signers' authority"), signers)
    : undefined;
}

/** Makes the signers an authority that ends with the operator's. An earlier one stays trusted. */
export async function createSignersAuthority(dir: string): Promise<void> {
  const { crt, signers } = pathsIn(dir);
  const { authority, trusted } = await openAuthorityDir(dir);
  const made = await newSignersAuthority(authority.cluster, authority.certificate);
  writePublic(crt, `${trusted.trimEnd()}\n${made.certificate}`); // First: a certificate without a key does no harm.
  writeSecret(signers, made.certificate + made.key);
}

async function newSignersAuthority(cluster: string, operators: string): ReturnType<typeof createAuthority> {
  const validity = { ...validFor(0, systemNow().wallMs), untilMs: expiryOf(new X509Certificate(operators)) };
  return createAuthority(cluster, validity, newNodeId(), "signers");
}

/** Leaves only the present authorities in `ca.crt`. */
export async function forgetReplaced(dir: string): Promise<void> {
  const present = [(await openAuthorityDir(dir)).authority, await signersAuthorityIn(dir)];
  writePublic(pathsIn(dir).crt, present.map((each) => each?.certificate ?? "").join(""));
}

export function isAuthorityDir(dir: string): boolean {
  return existsSync(pathsIn(dir).crt);
}

/** Throws `config-invalid`. */
export async function openAuthorityDir(dir: string): Promise<AuthorityDir> {
  const { crt, key, keyring } = pathsIn(dir);
  if (!existsSync(crt)) {
    throw new AppError("config-invalid", `there is no authority in ${dir}`, {
      hint: "Make one: patina tls ca DIR --region NAME",
    });
  }
  if (!existsSync(key)) {
    throw new AppError("config-invalid", `${key} is missing, so no certificate can be issued`, {
      hint: `Copy it from its backup, or make a new authority: patina tls ca ${dir} --region NAME --replace`,
    });
  }
  if (!existsSync(keyring)) {
    throw new AppError("config-invalid", `${keyring} is missing`, {
      hint: "Copy it from any member: all members have the same file.",
    });
  }
  const trusted = decodePem(readFileSync(crt), crt);
  const certificate = certificateIn(crt) ?? "";
  return {
    authority: openAuthority({ certificate, key: await readSecret(key, "the authority's key") }, dir),
    trusted,
    keyring: await readSecret(keyring, "the keyring"),
  };
}

/** Returns the first certificate of the file as PEM, or undefined without a file. Throws `config-invalid` if it is damaged. */
function certificateIn(path: string): string | undefined {
  if (!existsSync(path)) return undefined;
  const [pem = ""] = CERTIFICATE.exec(decodePem(readFileSync(path), path)) ?? [];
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

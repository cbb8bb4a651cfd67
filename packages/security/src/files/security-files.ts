/**
 * Reads the four files that secure a member's gossip: the trusted CAs, its certificate, its private key, and the
 * keyring that encrypts datagrams. The files are read together and checked against each other, because a renewal may
 * replace them one by one. If they do not match yet, reading fails, and the caller keeps using the previous ones.
 */
import { readFile, stat } from "node:fs/promises";
import { AppError, messageOf } from "@patina/base";
import { decodePem, fileFingerprint } from "@patina/system";
import { type Credentials, parseCredentials } from "../certificates/credentials.ts";
import type { Role } from "../certificates/member-name.ts";
import type { Keyring } from "../keyring/keyring.ts";
import { parseKeyring } from "../keyring/keyring-text.ts";

export interface SecurityPaths {
  readonly ca: string;
  readonly cert: string;
  readonly key: string;
  readonly keyring: string;
}

/** The parsed files. They are plain data, so that they can be passed to another thread. */
export interface Security {
  readonly credentials: Credentials;
  readonly keyring: Keyring;
}

/** No valid file is larger. */
const FILE_BYTES_MAX = 1 << 20;
/**
 * Mode bits that the file of a secret must not have: writing by the group, and any access by others. The group may
 * read, because service managers pass secrets that way.
 */
const FORBIDDEN_MODE = 0o027;

/**
 * Reads and validates all four files, which takes a few milliseconds of CPU time. Throws `config-invalid` if a file is
 * unreadable, invalid or for another cluster or role, or if other users can access a secret.
 */
export async function readSecurity(paths: SecurityPaths, cluster: string, role: Role): Promise<Security> {
  const [ca, certificate, key, keyring] = await Promise.all([
    readText(paths.ca, "gossip.tls.ca"),
    readText(paths.cert, "gossip.tls.cert"),
    readSecret(paths.key, "gossip.tls.key"),
    readSecret(paths.keyring, "gossip.keyring"),
  ]);
  const credentials = parseCredentials({ ca, certificate, key });
  const { self } = credentials;
  if (self.cluster !== cluster || self.role !== role) {
    throw new AppError(
      "config-invalid",
      `gossip.tls.cert: ${paths.cert} is for a ${self.role} member of ${self.cluster}, not a ${role} member of ${cluster}`,
      { hint: "Issue a certificate with this cluster's CA: `patina tls issue --ca DIR --out DIR`." },
    );
  }
  return { credentials, keyring: parseKeyring(keyring, paths.keyring) };
}

/**
 * Returns a string that changes when any of the files is written, replaced or given new permissions. Throws
 * `config-invalid`.
 */
export async function securityFingerprint({ ca, cert, key, keyring }: SecurityPaths): Promise<string> {
  // The async wrapper turns a thrown error into a rejection, which `orThrowInvalid` can then convert.
  const fingerprintOf = async (path: string): Promise<string> => fileFingerprint(path);
  const fingerprints = [ca, cert, key, keyring].map(async (path) => orThrowInvalid(path, fingerprintOf(path)));
  return (await Promise.all(fingerprints)).join(" ");
}

/** Reads a file that other users must not be able to access. The command line uses it too. Throws `config-invalid`. */
export async function readSecret(path: string, what: string): Promise<string> {
  return readText(path, what, FORBIDDEN_MODE);
}

async function readText(path: string, what: string, forbiddenMode = 0): Promise<string> {
  const { mode, size } = await orThrowInvalid(what, stat(path));
  if ((mode & forbiddenMode) !== 0) {
    throw new AppError("config-invalid", `${what}: ${path} is open to others (mode ${(mode & 0o777).toString(8)})`, {
      hint: `chmod 600 ${path}`,
    });
  }
  if (size > FILE_BYTES_MAX) throw new AppError("config-invalid", `${what}: ${path} is too large (${size} bytes)`);
  return decodePem(await orThrowInvalid(what, readFile(path)), path);
}

async function orThrowInvalid<T>(what: string, reading: Promise<T>): Promise<T> {
  try {
    return await reading;
  } catch (cause) {
    throw new AppError("config-invalid", `${what}: ${messageOf(cause)}`, {
      cause,
      hint: "`patina tls issue --ca DIR --out DIR` writes the files of a member.",
    });
  }
}

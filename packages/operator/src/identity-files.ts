/**
 * Reads a user's certificates from the directory in PATINA_IDENTITY. For a cluster `iad`, it holds the certificate
 * `iad.crt`, its key `iad.key`, and the cluster's CA `iad.ca.crt`. Errors name the environment variable to correct.
 */
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { AppError, messageOf } from "@patina/base";
import type { KeyPair } from "@patina/security";
import { decodePem } from "@patina/system";

const CA_SUFFIX = ".ca.crt";

export function keyPairIn(dir: string | undefined, cluster: string): KeyPair | undefined {
  if (dir === undefined || dir === "" || !existsSync(join(dir, `${cluster}.crt`))) return undefined;
  const read = (suffix: string): string => readPem(join(dir, cluster + suffix), "PATINA_IDENTITY");
  return { certificate: read(".crt"), key: read(".key") };
}

/** Returns all CA certificates in the directory as one PEM text. */
export function authoritiesIn(dir: string | undefined): string {
  if (dir === undefined) return "";
  const names = namesIn(dir).filter((name) => name.endsWith(CA_SUFFIX));
  return names.map((name) => readPem(join(dir, name), "PATINA_IDENTITY")).join("");
}

function namesIn(dir: string): string[] {
  try {
    return readdirSync(dir);
  } catch (cause) {
    throw unreadable("PATINA_IDENTITY", cause);
  }
}

export function readPem(path: string, variable: string): string {
  try {
    return decodePem(readFileSync(path), path);
  } catch (cause) {
    throw cause instanceof AppError ? cause : unreadable(variable, cause);
  }
}

function unreadable(variable: string, cause: unknown): AppError {
  return new AppError("config-invalid", `${variable}: ${messageOf(cause)}`, {
    cause,
    hint: "`patina tls client --ca DIR --out DIR --name NAME --right read` writes such a directory.",
  });
}

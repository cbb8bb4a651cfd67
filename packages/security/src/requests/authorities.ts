/**
 * Reads the certificate authorities (CAs) of other clusters, which an agent needs to verify their requests. They are
 * PEM files in one directory: for example, `iad.crt` is a copy of the `ca.crt` of region iad. The directory is read
 * periodically, so a region is trusted once its file is added, and until the file is removed.
 *
 * Each file is read separately. An incomplete or invalid file does not affect the others, and its region keeps the CAs
 * that were last read successfully.
 */
import type { X509Certificate } from "node:crypto";
import { readdir, readFile, stat } from "node:fs/promises";
import { join } from "node:path";
import { AppError, messageOf } from "@patina/base";
import { decodePem } from "@patina/system";
import { authorityClusterOf } from "../certificates/member-name.ts";
import { parseCertificate } from "../certificates/parse-certificate.ts";

const BLOCK = /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g;
const BLOCK_START = /-----BEGIN /g;
const SUFFIX = ".crt";
/** Files beyond this number are reported as problems, and their regions keep their previous CAs. */
const FILES_MAX = 1000;
const FILE_BYTES_MAX = 1 << 20;

export type Authorities = ReadonlyMap<string, readonly X509Certificate[]>;

export interface ReadAuthorities {
  /** The CAs of each region. */
  readonly authorities: Authorities;
  /** The problem with a region's file, by region. */
  readonly problems: ReadonlyMap<string, string>;
}

/**
 * A region with an unusable file keeps its CAs from `before`. Throws `config-invalid` if the directory is unreadable.
 */
export async function readAuthorities(dir: string, before: Authorities = new Map()): Promise<ReadAuthorities> {
  const names = await namesIn(dir);
  const authorities = new Map<string, readonly X509Certificate[]>();
  const problems = new Map<string, string>();
  const tooMany = `${dir} has more than ${FILES_MAX} files`;
  const results = await Promise.all(
    names.map(async (name, i) => [name, i < FILES_MAX ? await readOne(dir, name) : tooMany] as const),
  );
  for (const [name, result] of results) {
    const region = regionOf(name);
    // A string describes why the file is unusable.
    const certificates = typeof result === "string" ? before.get(region) : result;
    if (typeof result === "string") problems.set(region, result);
    if (certificates !== undefined) authorities.set(region, certificates);
  }
  return { authorities, problems };
}

async function namesIn(dir: string): Promise<string[]> {
  try {
    return (await readdir(dir)).filter((name) => name.endsWith(SUFFIX)).sort();
  } catch (cause) {
    throw new AppError("config-invalid", `${dir}: ${messageOf(cause)}`, {
      cause,
      hint: "Copy each region's ca.crt there, as <region>.crt.",
    });
  }
}

/** The certificates in the file, or the problem with it. */
async function readOne(dir: string, name: string): Promise<X509Certificate[] | string> {
  const path = join(dir, name);
  try {
    const { size } = await stat(path);
    if (size > FILE_BYTES_MAX) return `${path} is too large (${size} bytes)`;
    const text = decodePem(await readFile(path), path);
    const certificates = (text.match(BLOCK) ?? []).map(parseCertificate);
    const problem = problemOf(certificates, text.match(BLOCK_START)?.length ?? 0, regionOf(name));
    return problem === undefined ? certificates : `${path} ${problem}`;
  } catch (thrown) {
    if (thrown instanceof AppError) return `${thrown.message}. ${thrown.hint ?? ""}`;
    return `${path}: ${messageOf(thrown)}`;
  }
}

/**
 * Describes what is wrong with a file, if anything. A CA that was created with other tools need not name its cluster,
 * but one that names another cluster is in the wrong file.
 */
function problemOf(certificates: readonly X509Certificate[], blocksBegun: number, region: string): string | undefined {
  if (certificates.length === 0) return "contains no complete certificate";
  if (certificates.length < blocksBegun)
    return "contains a PEM block that is not a complete certificate: is it being copied?";
  if (certificates.some(({ ca }) => !ca)) return "contains a certificate that is not a CA";
  const otherCluster = certificates
    .map(authorityClusterOf)
    .find((cluster) => cluster !== undefined && cluster !== region);
  return otherCluster === undefined ? undefined : `contains the CA of ${otherCluster}, not of ${region}`;
}

function regionOf(name: string): string {
  return name.slice(0, -SUFFIX.length);
}

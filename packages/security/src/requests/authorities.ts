/**
 * The certificate authorities of other clusters, as PEM files in one directory: `iad.crt` has those of region iad, like that
 * region's `ca.crt`. The directory is read repeatedly, so a region is accepted once its file is copied there, and no longer
 * once the file is removed.
 *
 * Each file is read separately. A file that is incomplete or invalid does not affect the others, and its region keeps the
 * authorities that were read last.
 */
import type { X509Certificate } from "node:crypto";
import { readdir, readFile, stat } from "node:fs/promises";
import { join } from "node:path";
import { AppError, messageOf } from "@patina/base";
import { decodePem } from "@patina/system";
import { authorityClusterOf } from "../certificates/member-name.js";
import { parseCertificate } from "../certificates/parse-certificate.js";

const BLOCK = /-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g;
const BLOCK_START = /-----BEGIN /g;
const SUFFIX = ".crt";
/** Further files are reported, and their regions keep the authorities that were read last. */
const FILES_MAX = 1000;
const FILE_BYTES_MAX = 1 << 20;

export type Authorities = ReadonlyMap<string, readonly X509Certificate[]>;

export interface ReadAuthorities {
  /** By region. */
  readonly authorities: Authorities;
  /** The problem with a region's file, by region. */
  readonly problems: ReadonlyMap<string, string>;
}

/** A region whose file is unusable keeps what it has in `before`. Throws `config-invalid` for an unreadable directory. */
export async function readAuthorities(dir: string, before: Authorities = new Map()): Promise<ReadAuthorities> {
  const names = await namesIn(dir);
  const authorities = new Map<string, readonly X509Certificate[]>();
  const problems = new Map<string, string>();
  const tooMany = `${dir} has more than ${FILES_MAX} files`;
  const read = await Promise.all(
    names.map(async (name, i) => [name, i < FILES_MAX ? await readOne(dir, name) : tooMany] as const),
  );
  for (const [name, result] of read) {
    const region = regionOf(name);
    const known = typeof result === "string" ? before.get(region) : result;
    if (typeof result === "string") problems.set(region, result);
    if (known !== undefined) authorities.set(region, known);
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
    if (size > FILE_BYTES_MAX) return `${path} has ${size} bytes`;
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
 * An authority made with other tools need not name its cluster. An authority that names another cluster is in the wrong file.
 */
function problemOf(certificates: readonly X509Certificate[], blocksBegun: number, region: string): string | undefined {
  if (certificates.length === 0) return "contains no complete certificate";
  if (certificates.length < blocksBegun) return "contains more than complete certificates: is it being copied?";
  if (certificates.some(({ ca }) => !ca)) return "contains more than authority certificates";
  const other = certificates.map(authorityClusterOf).find((cluster) => cluster !== undefined && cluster !== region);
  return other === undefined ? undefined : `has an authority of ${other}, not of ${region}`;
}

function regionOf(name: string): string {
  return name.slice(0, -SUFFIX.length);
}

/**
 * Verifies the image of a downloaded checkpoint, which is a full copy of an agent's SQLite file, while `adoptImage`
 * restores it. `assertClusterAndDigest` is quick, because it trusts the digest (a fingerprint of all rows) that is
 * stored in the file. `assertRowsMatchDigest` is slow, because it hashes every row again. Both throw
 * `checkpoint-damaged`.
 */
import { AppError, messageOf } from "@patina/base";
import { Database } from "@patina/sqlite";
import { scrub } from "./check/scrub.ts";
import { type ImageFacts, readFacts } from "./files/image-facts.ts";

/** An error names the damaged part of a checkpoint: 0 is the image, and 1, 2 and so on are files of later changes. */
const IMAGE_PART = 0;

export function inImage<T>(imagePath: string, work: (image: Database) => T): T {
  let image: Database;
  try {
    image = new Database(imagePath, { fileMustExist: true });
  } catch (cause) {
    throw damaged(`the image does not open: ${messageOf(cause)}`);
  }
  try {
    return work(image);
  } finally {
    image.close();
  }
}

export function assertClusterAndDigest(image: Database, expected: { cluster: string; digest: string }): void {
  let facts: ImageFacts;
  try {
    facts = readFacts(image);
  } catch (cause) {
    throw damaged(`the image cannot be read: ${messageOf(cause)}`);
  }
  if (facts.cluster !== expected.cluster)
    throw damaged(`it belongs to cluster ${facts.cluster}, not ${expected.cluster}`);
  if (facts.digest !== expected.digest) throw damaged(`its digest is ${facts.digest}, not ${expected.digest}`);
}

export function assertRowsMatchDigest(image: Database): void {
  const check = image.pragma("quick_check(1)", { simple: true });
  if (check !== "ok") throw damaged(`quick_check says ${String(check)}`);
  const [finding] = scrubOrReportDamage(image);
  if (finding === undefined) return;
  throw damaged(`the rows of ${finding.table} (bucket ${finding.bucket}) do not add up to its digest`);
}

/** The scrub cannot finish if a column is missing or a stored id is invalid. Both are damage, but an I/O error is not. */
function scrubOrReportDamage(image: Database): ReturnType<typeof scrub> {
  try {
    return scrub(image);
  } catch (thrown) {
    if (thrown instanceof AppError || (thrown instanceof Database.SqliteError && thrown.code !== "SQLITE_ERROR"))
      throw thrown;
    throw damaged(`its rows cannot be read: ${messageOf(thrown)}`);
  }
}

/**
 * Converts SQLite's report of a corrupt file to `checkpoint-damaged`. Other errors, such as a full disk, are returned
 * unchanged, because they are no reason to fall back to an older checkpoint.
 */
export function corruptionAsDamage(thrown: unknown): unknown {
  const cause = thrown instanceof AppError ? thrown.cause : thrown;
  const isCorrupt = cause instanceof Database.SqliteError && /^SQLITE_(CORRUPT|NOTADB)/.test(cause.code);
  return isCorrupt ? damaged(`the image cannot be read: ${messageOf(cause)}`) : thrown;
}

export function damaged(what: string, part = IMAGE_PART): AppError {
  return new AppError("checkpoint-damaged", what, {
    hint: "Restore from an earlier checkpoint; run `checkpoint verify`.",
    details: { part },
  });
}

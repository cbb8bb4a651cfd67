/**
 * Validates the S3 responses that `S3Bucket` receives, and extracts their content. The AWS SDK accepts responses that
 * are incomplete, corrupted, or not from an S3 server at all, which must not be taken for the content of a backup.
 */
import { createHash } from "node:crypto";
import { addAbortSignal, type Readable } from "node:stream";
import type { GetObjectCommandOutput, HeadObjectCommandOutput, ListObjectsV2CommandOutput } from "@aws-sdk/client-s3";
import { AppError } from "@patina/base";
import type { ObjectFacts, StoredObject } from "../object-store.ts";
import { CorruptError, NotS3Error, TruncatedError } from "./request-errors.ts";
import { nameOf } from "./s3-error.ts";
import type { S3Limits } from "./s3-limits.ts";

/** Objects in these storage classes cannot be read immediately. */
const ARCHIVES = new Set(["GLACIER", "DEEP_ARCHIVE"]);

/** Reads the body of a GET response, and checks its length and its MD5 digest. */
export async function readBody(
  reply: GetObjectCommandOutput,
  limits: S3Limits,
  signal: AbortSignal,
): Promise<Uint8Array> {
  const { ContentLength: length, ETag, ServerSideEncryption } = reply;
  if (length === undefined || reply.Body === undefined) throw new NotS3Error("the reply has no Content-Length");
  const body = addAbortSignal(signal, reply.Body as Readable);
  if (length > limits.objectBytes) {
    body.destroy();
    throw new AppError("object-store", `an object of ${length} bytes is too large to be part of a checkpoint`, {
      hint: `The limit is ${limits.objectBytes} bytes. Does another program write into this prefix?`,
    });
  }
  const bytes = Buffer.allocUnsafeSlow(length);
  const hash = createHash("md5");
  let receivedBytes = 0;
  try {
    for await (const part of body as AsyncIterable<Buffer>) {
      receivedBytes += part.copy(bytes, receivedBytes);
      hash.update(part);
    }
  } catch (error) {
    if (signal.aborted || nameOf(error) === "TimeoutError") throw error;
    throw new TruncatedError(`${receivedBytes} of ${length} bytes arrived`, { cause: error });
  }
  if (receivedBytes !== length) throw new TruncatedError(`${receivedBytes} of ${length} bytes arrived`);
  checkDigest(ETag, ServerSideEncryption, hash.digest("hex"));
  return bytes;
}

/**
 * Throws if the ETag differs from the expected MD5. The check is skipped if the tag is not an MD5 of the stored bytes:
 * when it has another format, or the server has encrypted the object with a KMS key.
 */
export function checkDigest(tag: string | undefined, encryption: string | undefined, expected: string): void {
  if (tag === undefined) throw new NotS3Error("the reply has no ETag");
  const reportedDigest = tag.replaceAll('"', "");
  const isKmsEncrypted = encryption?.startsWith("aws:kms") === true;
  const looksLikeMd5 = /^[0-9a-f]{32}$/.test(reportedDigest);
  if (isKmsEncrypted || !looksLikeMd5) return;
  if (reportedDigest !== expected) throw new CorruptError(`MD5 ${expected} became ${reportedDigest}`);
}

export function factsInHeadReply(reply: HeadObjectCommandOutput): ObjectFacts {
  const { ContentLength: bytes, LastModified, ETag } = reply;
  if (bytes === undefined || LastModified === undefined || ETag === undefined) {
    throw new NotS3Error("the reply has no length, time or tag");
  }
  const facts = { bytes, modifiedAtMs: wholeSeconds(LastModified) };
  const isArchived = reply.ArchiveStatus !== undefined || ARCHIVES.has(reply.StorageClass ?? "");
  return isArchived ? { ...facts, isArchived } : facts;
}

/** Returns the token for the next page of a listing, or undefined if this page is the last. */
export function nextPageToken(page: ListObjectsV2CommandOutput, previousToken: string | undefined): string | undefined {
  // Some servers send a token, often an empty one, with the last page too.
  if (page.IsTruncated !== true) return undefined;
  const token = page.NextContinuationToken;
  // Without a new token, the listing would request the same page forever.
  if (!token || token === previousToken) throw new NotS3Error("the list cannot be continued");
  return token;
}

/** Returns the objects in a page of a listing, with the store's prefix removed from their keys. */
export function objectsIn(page: ListObjectsV2CommandOutput, prefixLength: number): StoredObject[] {
  if (page.Name === undefined || page.IsTruncated === undefined) throw notAListError();
  return (page.Contents ?? []).map(({ Key, Size, LastModified }) => {
    if (Key === undefined || Size === undefined || LastModified === undefined) throw notAListError();
    return { key: Key.slice(prefixLength), bytes: Size, modifiedAtMs: wholeSeconds(LastModified) };
  });
}

/** HEAD reports whole seconds and LIST milliseconds, so both are rounded down. */
function wholeSeconds(date: Date): number {
  return Math.floor(date.getTime() / 1000) * 1000;
}

function notAListError(): NotS3Error {
  return new NotS3Error("the reply is not a list of objects");
}

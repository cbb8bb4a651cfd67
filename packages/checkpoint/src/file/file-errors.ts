/**
 * Converts the file system errors of an object store that is a directory to Patina's errors, each with a code and, if
 * there is a known remedy, a hint for the operator. `FileObjectStore` passes every failure through this file.
 */
import { AppError, type ErrorCode, messageOf } from "@patina/base";
import { deniedHint } from "./denied-hint.ts";

const HINTS: Readonly<Record<string, string>> = {
  ELOOP: "Replace the symbolic link with the directory that it leads to.",
  ENOSPC: "Free space on the volume.",
  EROFS:
    "Mount the volume writable. Under systemd, the agent's unit must also allow the path: see ops/guide/operate/install.md#disks-and-units.",
  EPERM: "Use a file system with hard links: they are what makes a create atomic.",
  ENOTSUP: "Use a file system with hard links: they are what makes a create atomic.",
};

/** Maps file system errors to the codes that an S3 store uses, so that scripts can treat both kinds of store alike. */
const CODES: Readonly<Record<string, ErrorCode>> = {
  EACCES: "object-store-access-denied",
  EROFS: "object-store-access-denied",
  ENOSPC: "object-store-full",
  EDQUOT: "object-store-full",
  EIO: "object-store-unreachable",
  ESTALE: "object-store-unreachable",
  ENOTCONN: "object-store-unreachable",
  EHOSTDOWN: "object-store-unreachable",
  ETIMEDOUT: "object-store-timeout",
};

interface FailedOperation {
  /** The operation for the message, such as "write" in "cannot write KEY". */
  readonly verb: string;
  /** Empty if the operation concerns the whole store. */
  readonly key: string;
  readonly root: string;
  readonly url: string;
}

export async function fileStoreError(error: unknown, { verb, key, root, url }: FailedOperation): Promise<AppError> {
  const errno = error instanceof Error && "code" in error ? String(error.code) : "";
  const hint = errno === "EACCES" ? await deniedHint(root) : HINTS[errno];
  const message = `cannot ${verb} ${key || "the objects"} in ${url}: ${messageOf(error)}`;
  const options = { cause: error, details: { object: key, store: url } };
  return new AppError(CODES[errno] ?? "object-store", message, hint === undefined ? options : { ...options, hint });
}

/**
 * Detects cheaply whether a file has changed, without reading it. Code that polls files, such as certificates, compares
 * a fingerprint of the file's metadata with the previous one.
 */
import { statSync } from "node:fs";

/**
 * Returns a string that changes whenever the file does. It follows symbolic links, and throws like `statSync`. The call
 * is synchronous because it blocks for only microseconds, whereas an asynchronous call would wake two threads.
 */
export function fileFingerprint(path: string): string {
  const { dev, ino, size, ctimeNs } = statSync(path, { bigint: true });
  return `${dev}:${ino}:${size}:${ctimeNs}`;
}

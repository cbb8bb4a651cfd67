/** Tells cheaply whether a file has changed. */
import { statSync } from "node:fs";

/**
 * Changes whenever the file does, also behind a symbolic link. Throws like `statSync`. It blocks for microseconds, while an
 * asynchronous call would wake two threads.
 */
export function fileMark(path: string): string {
  const { dev, ino, size, ctimeNs } = statSync(path, { bigint: true });
  return `${dev}:${ino}:${size}:${ctimeNs}`;
}

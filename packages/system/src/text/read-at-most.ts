/** Reads the beginning of a file. Pipes and the kernel's files report no size, so only a limited read is safe. */
import { closeSync, openSync, readSync } from "node:fs";

/** `file` is a path or a file descriptor. Throws the system's error. */
export function readAtMost(file: string | number, bytesMax: number): Buffer {
  const fd = typeof file === "number" ? file : openSync(file, "r");
  try {
    const bytes = Buffer.allocUnsafe(bytesMax);
    let length = 0;
    while (length < bytesMax) {
      const count = readSync(fd, bytes, length, bytesMax - length, null);
      if (count === 0) break;
      length += count;
    }
    return bytes.subarray(0, length);
  } finally {
    if (fd !== file) closeSync(fd);
  }
}

/** A download's hash covers what is on the disk, in whichever order the chunks arrive. */
import { mkdtemp, open, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { sha256Hex } from "../manifest/canonical-json.ts";
import { GrowingFileHash } from "./chunking.ts";

const CHUNK_BYTES = 1_100_000;

test.each([
  [0, 1, 2],
  [2, 1, 0],
  [0, 2, 1],
])("chunks that arrive in the order %i, %i, %i", async (...order) => {
  const dir = await mkdtemp(join(tmpdir(), "chunks-"));
  const file = await open(join(dir, "image"), "w+");
  onTestFinished(async () => {
    await file.close();
    await rm(dir, { recursive: true });
  });
  const content = Buffer.alloc(2.5 * CHUNK_BYTES, "1234567");
  const hash = new GrowingFileHash(file);
  const calls: Promise<void>[] = [];
  for (const index of order) {
    const at = index * CHUNK_BYTES;
    const { bytesWritten } = await file.write(content, at, Math.min(CHUNK_BYTES, content.length - at), at);
    calls.push(hash.add(at, bytesWritten));
  }
  await Promise.all(calls);
  expect(hash.sha256()).toBe(sha256Hex(content));
});

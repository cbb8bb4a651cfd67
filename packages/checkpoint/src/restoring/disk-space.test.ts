/** Copies that do not fit on the disk are refused before they begin. */
import { mkdtemp, rmdir, statfs } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { assertDiskSpace, COMMAND_DIR_PREFIX, freeBytes } from "./disk-space.ts";

test("a copy that leaves the reserve free is accepted, and a larger one is refused", async () => {
  const { bavail, bsize } = await statfs(tmpdir());
  await assertDiskSpace(tmpdir(), 0);
  await expect(assertDiskSpace(tmpdir(), bavail * bsize)).rejects.toMatchObject({
    code: "disk-full",
    hint: expect.stringContaining("on a member"),
  });
});

test.each([
  ["ext4", { type: 0xef53, bsize: 4096 }, 4096],
  ["ZFS", { type: 0x2fc12fc1, bsize: 128 << 10 }, 128 << 10],
  ["virtiofs", { type: 0x65735546, bsize: 1 << 20 }, 4096],
  ["a file system whose fragment size is known", { type: 0x65735546, bsize: 1 << 20, frsize: 512 }, 512],
])("counts the free blocks of %s in their own size", (_, facts, blockBytes) => {
  expect(freeBytes({ ...facts, bavail: 10 })).toBe(10 * blockBytes);
});

test("a command that lacks space is told about TMPDIR", async () => {
  const dir = await mkdtemp(join(tmpdir(), COMMAND_DIR_PREFIX));
  onTestFinished(async () => rmdir(dir));
  await expect(assertDiskSpace(join(dir, "node"), 2 ** 52)).rejects.toHaveProperty(
    "hint",
    expect.stringContaining("TMPDIR"),
  );
});

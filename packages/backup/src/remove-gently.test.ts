/** Large files are deleted in steps, small ones at once. */
import {
  closeSync,
  existsSync,
  fstatSync,
  mkdtempSync,
  openSync,
  readdirSync,
  rmSync,
  truncateSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { removeGently, STEP_BYTES } from "./remove-gently.ts";

const dir = mkdtempSync(join(tmpdir(), "patina-remove-"));
afterAll(() => rmSync(dir, { recursive: true }));

test.each([0, 1, STEP_BYTES, STEP_BYTES + 1, 2.5 * STEP_BYTES])(
  "of %i bytes one step at most is left to the end",
  async (bytes) => {
    const path = join(dir, `file-${bytes}`);
    writeFileSync(path, "");
    truncateSync(path, bytes);
    const held = openSync(path, "r"); // An open descriptor still shows how long the file was when its name was removed.
    try {
      await removeGently(path);
      expect(existsSync(path)).toBe(false);
      expect(fstatSync(held).size).toBe(bytes <= STEP_BYTES ? bytes : bytes % STEP_BYTES);
    } finally {
      closeSync(held);
    }
  },
);

test("a missing file is ignored", async () => {
  writeFileSync(join(dir, "other"), "");
  await removeGently(join(dir, "none"));
  expect(readdirSync(dir)).toEqual(["other"]);
});

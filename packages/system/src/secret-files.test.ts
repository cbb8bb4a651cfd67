/** Replaced certificates and keys stay readable for their agent. */
import {
  chmodSync,
  chownSync,
  lstatSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { skipBecause } from "@patina/base/testing";
import { afterEach, beforeEach, expect, test } from "vitest";
import { writePublic, writeSecret } from "./secret-files.ts";

let dir: string;
let path: string;
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), "patina-files-"));
  path = join(dir, "member.key");
});
afterEach(() => rmSync(dir, { recursive: true }));

const modeOf = (file: string): number => statSync(file).mode & 0o777;

test.each([
  [undefined, 0o600, 0o644],
  [0o640, 0o640, 0o640],
  [0o400, 0o400, 0o400],
  [0o644, 0o600, 0o644],
] as const)(
  "a file of mode %o is replaced with mode %o as a secret and %o as a public file",
  (before, secret, open) => {
    for (const [write, after] of [
      [writeSecret, secret],
      [writePublic, open],
    ] as const) {
      rmSync(path, { force: true });
      if (before !== undefined) writeFileSync(path, "old");
      if (before !== undefined) chmodSync(path, before);
      write(path, "new");
      expect([modeOf(path), readFileSync(path, "utf8")]).toEqual([after, "new"]);
    }
  },
);

const whyNot = process.getuid?.() === 0 ? undefined : "only root may give files away";
test("a replaced file keeps its owner when root writes it", skipBecause(whyNot), () => {
  writeFileSync(path, "old", { mode: 0o600 });
  chownSync(path, 12_345, 23_456);
  writeSecret(path, "new");
  expect([statSync(path).uid, statSync(path).gid, modeOf(path)]).toEqual([12_345, 23_456, 0o600]);
});

test("a file is written to the target of its link, even if the target does not exist yet", () => {
  const target = join(dir, "shared.key");
  symlinkSync("shared.key", path);
  for (const text of ["first", "second"]) {
    writeSecret(path, text);
    expect([readFileSync(target, "utf8"), lstatSync(path).isSymbolicLink(), lstatSync(target).isFile()]).toEqual([
      text,
      true,
      true,
    ]);
  }
});

/** Packages that the real `dpkg-deb` has built are read without it, and other files are rejected. */
import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { needs } from "@patina/base/testing";
import { expect, onTestFinished, test } from "vitest";
import { programFor } from "../../program.ts";
import { readPatinaPackage } from "./debian-package.ts";

const CHECKSUMS = "d41d8cd98f00b204e9800998ecf8427e  usr/bin/patina\n";

function build(name: string, compression = "gzip", version = "0.10.2"): string {
  const dir = mkdtempSync(join(tmpdir(), "patina-deb-"));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const [tree, file] = [join(dir, "tree"), join(dir, "package.deb")];
  mkdirSync(join(tree, "DEBIAN"), { recursive: true });
  const control = `Package: ${name}\nVersion: ${version}-1\nArchitecture: arm64\nMaintainer: nobody\nDescription: none\n`;
  writeFileSync(join(tree, "DEBIAN/control"), control);
  writeFileSync(join(tree, "DEBIAN/md5sums"), CHECKSUMS);
  execFileSync("dpkg-deb", ["--nocheck", `-Z${compression}`, "--build", tree, file], { stdio: "pipe" });
  return file;
}

test("a package has a version, an architecture and a build", needs("dpkg-deb"), () => {
  expect(readPatinaPackage(build("patina"))).toMatchObject({
    version: "0.10.2",
    architecture: "arm64",
    build: createHash("sha256").update(CHECKSUMS).digest("hex"),
  });
});

test("another program's package, and an incomplete one, are rejected", needs("dpkg-deb"), () => {
  expect(() => readPatinaPackage(build("nginx"))).toThrow('its name is "nginx"');
  expect(() => readPatinaPackage(build("patina", "xz"))).toThrow("it has no control.tar.gz");
  const file = build("patina");
  writeFileSync(file, readFileSync(file).subarray(0, -10));
  expect(() => readPatinaPackage(file)).toThrow("it is truncated or damaged");
});

test("`fleet upgrade` refuses a package before 0.7.0 without looking at the fleet", needs("dpkg-deb"), async () => {
  const words = ["fleet", "upgrade", build("patina", "gzip", "0.6.0"), "--dir", "missing", "--yes"];
  await expect((await programFor("fleet")).parseAsync(words, { from: "user" })).rejects.toMatchObject({
    code: "upgrade-refused",
    message: "this command cannot install 0.6.0, because it supports only 0.7.0 and later",
  });
});

test("a missing file, and one of another kind, are rejected", () => {
  expect(() => readPatinaPackage("missing.deb")).toThrow("ENOENT");
  expect(() => readPatinaPackage(import.meta.filename)).toThrow("is not a Debian package");
});

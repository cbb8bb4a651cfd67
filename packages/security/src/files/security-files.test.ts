/** A member's files are read together, and refused if one is missing, open to others or for another cluster. */
import { chmodSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { newKeyring } from "../keyring/keyring.ts";
import { formatKeyring } from "../keyring/keyring-text.ts";
import { Issuer } from "../testing/issuer.ts";
import { readSecurity, type SecurityPaths } from "./security-files.ts";

const issuer = new Issuer(1_800_000_000_000);
const authority = await issuer.authority("iad");
const pair = await issuer.pair(authority, { node: "0a".repeat(16) });
const ring = newKeyring(new Uint8Array(32).fill(1));

let dir: string;
let paths: SecurityPaths;
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), "patina-security-"));
  paths = { ca: join(dir, "ca"), cert: join(dir, "cert"), key: join(dir, "key"), keyring: join(dir, "keyring") };
  writeFileSync(paths.ca, authority.certificate);
  writeFileSync(paths.cert, pair.certificate);
  writeFileSync(paths.key, pair.key, { mode: 0o600 });
  writeFileSync(paths.keyring, formatKeyring(ring), { mode: 0o600 });
});
afterEach(() => rmSync(dir, { recursive: true }));

test("the files are read as written, and the group may read a secret", async () => {
  chmodSync(paths.key, 0o440);
  const { credentials, keyring } = await readSecurity(paths, "iad", "regional");
  expect([credentials.self.node, keyring]).toEqual(["0a".repeat(16), ring]);
});

test("the files must be for this cluster and tier", async () => {
  await expect(readSecurity(paths, "fra", "regional")).rejects.toThrow("not a regional member of fra");
  await expect(readSecurity(paths, "iad", "global")).rejects.toThrow("not a global member of iad");
});

test.each([
  ["key", 0o604],
  ["key", 0o620],
  ["keyring", 0o644],
] as const)("a %s of mode %o is refused", async (file, mode) => {
  chmodSync(paths[file], mode);
  await expect(readSecurity(paths, "iad", "regional")).rejects.toMatchObject({
    code: "config-invalid",
    message: expect.stringContaining(`mode ${mode.toString(8)}`),
    hint: `chmod 600 ${paths[file]}`,
  });
});

test.each(["ca", "cert", "key", "keyring"] as const)("a missing %s is named", async (file) => {
  rmSync(paths[file]);
  await expect(readSecurity(paths, "iad", "regional")).rejects.toMatchObject({
    code: "config-invalid",
    message: expect.stringContaining(paths[file]),
  });
});

test("a file that is too large is not read", async () => {
  writeFileSync(paths.ca, Buffer.alloc((1 << 20) + 1));
  await expect(readSecurity(paths, "iad", "regional")).rejects.toThrow("1048577 bytes");
});

/** Root installs an enrolled host's keys in a directory that the agent's user controls. */
import { randomBytes } from "node:crypto";
import {
  chmodSync,
  chownSync,
  lstatSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { needsOtherUsers } from "@patina/base/testing";
import { formatKeyring, newKeyring } from "@patina/security";
import { Issuer } from "@patina/security/testing";
import { systemNow } from "@patina/system";
import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from "vitest";
import { installKeys, removeOtherStoreKeys, repairKeyModes } from "./enrolled-keys.ts";

const AGENT = 61_001;
const STORE_KEY = "checkpoint-0123456789abcdef.json";
let dir: string;
let home: string;
let tls: string;

/** Returns the host's new certificate. */
async function install(): Promise<string> {
  const issuer = new Issuer(systemNow().wallMs);
  const authority = await issuer.authority("iad");
  const { certificate, key } = await issuer.pair(authority, { node: "0123456789abcdef".repeat(2) });
  const { certificate: ca } = authority;
  const keyring = formatKeyring(newKeyring(randomBytes(32)));
  const issued = { certificate, ca, keyring, routers: ca, signers: ["https://127.0.0.1:8080"] };
  installKeys(home, issued, { key, address: undefined }, undefined);
  return certificate;
}

function owners(): Set<number> {
  const names = readdirSync(home, { recursive: true, encoding: "utf8" });
  return new Set(names.map((name) => lstatSync(join(home, name)).uid));
}

describe("root in the agent's directory", needsOtherUsers(), () => {
  beforeEach(() => {
    dir = mkdtempSync(join(tmpdir(), "patina-keys-"));
    home = join(dir, "iad");
    tls = join(home, "tls");
    mkdirSync(home);
    chmodSync(dir, 0o755);
    chownSync(home, AGENT, AGENT);
  });
  afterEach(() => rmSync(dir, { recursive: true }));

  test.for([
    { path: "open", mode: 0o755 },
    { path: "closed", mode: 0o700 },
  ])("installs and replaces keys for the agent, if the path is $path to its user", async ({ mode }) => {
    chmodSync(dir, mode);
    await install();
    expect(owners()).toEqual(new Set([AGENT]));

    for (const path of [tls, join(tls, "routers"), join(tls, "member.crt")]) chownSync(path, 0, 0);
    const certificate = await install();
    expect(readFileSync(join(tls, "member.crt"), "utf8")).toBe(certificate);
    expect(owners()).toEqual(new Set([AGENT]));
  });

  test("needs to change owners only if some are wrong, and says so if it cannot", async () => {
    await install();
    vi.stubEnv("PATH", dir);
    onTestFinished(() => void vi.unstubAllEnvs());
    const certificate = await install();
    expect(readFileSync(join(tls, "member.crt"), "utf8")).toBe(certificate);

    chownSync(join(tls, "member.crt"), 0, 0);
    const hint = expect.stringContaining(`chown -hR ${AGENT}:${AGENT} ${tls}`) as string;
    await expect(install()).rejects.toMatchObject({ code: "config-invalid", hint });
  });

  test("changes none of its own files through the agent's link", async () => {
    const own = join(dir, "own");
    mkdirSync(own);
    writeFileSync(join(own, STORE_KEY), "");
    chmodSync(own, 0o755);
    chmodSync(join(own, STORE_KEY), 0o660);
    symlinkSync(own, tls);

    repairKeyModes(home);
    expect(() => removeOtherStoreKeys(home, undefined)).toThrow(/permission denied/i);
    await install();

    expect(readdirSync(own)).toEqual([STORE_KEY]);
    expect(lstatSync(join(own, STORE_KEY))).toMatchObject({ uid: 0, mode: 0o100_660 });
    expect(process.geteuid?.()).toBe(0);
  });
});

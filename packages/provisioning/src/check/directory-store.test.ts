/** Root checks a store's directory as the agent's user. */
import { chmodSync, chownSync, mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { needsOtherUsers } from "@patina/base/testing";
import { FileObjectStore, shareDirectory } from "@patina/checkpoint";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { checkDirectoryStore, type AccessTest } from "./directory-store.ts";
import type { Finding } from "../finding.ts";

const GROUP = 61_000;
let dir: string;
let store: string;

beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), "patina-check-"));
  store = join(dir, "store");
  mkdirSync(store);
  for (const path of [dir, store]) chmodSync(path, 0o755);
});
afterEach(() => rmSync(dir, { recursive: true }));

async function check(
  fails: AccessTest["fails"],
  groups: readonly number[] = [],
  runningGroups?: readonly number[],
): Promise<readonly Finding[]> {
  const unit = { isInUse: true, service: "patina-regional@iad", runningGroups };
  const user = { name: "patina", uid: 61_001, gid: 61_001, groups, ...unit };
  const findings = await checkDirectoryStore(store, "iad", { user, fails }, async () =>
    new FileObjectStore(store).list("v1/iad/").then(() => []),
  );
  expect([process.geteuid?.(), process.getgroups?.().includes(GROUP)]).toEqual([0, false]);
  return findings;
}

describe("a directory that root can use", needsOtherUsers(), () => {
  test.each([
    ["always", "problem"],
    ["if-stuck", "problem"],
    ["never", "note"],
  ] as const)("is reported with the store's error and the repair if the agent cannot: %s", async (fails, level) => {
    await new FileObjectStore(store).putIfAbsent("v1/iad/a", new Uint8Array());
    expect(await check(fails)).toEqual([
      {
        what: "checkpoint store",
        level,
        text: expect.stringMatching(/^as the user patina, cannot write .* EACCES/),
        hint: expect.stringContaining(`patina checkpoint share file://${store} --group patina-store`),
      },
    ]);
  });

  test("keeps no host from joining if it may be a mount point without its volume", async () => {
    expect(await check("if-stuck")).toMatchObject([{ level: "note", hint: expect.stringContaining("mount it") }]);
  });

  test("is good for a member of its group, and stays empty", async () => {
    await shareDirectory(store, GROUP);
    expect(await check("if-stuck")).toMatchObject([{ level: "problem", hint: expect.stringContaining("usermod") }]);
    expect([await check("always", [GROUP]), readdirSync(store)]).toEqual([[], []]);
  });

  test("needs a restart of an agent that started before its user joined the group", async () => {
    await shareDirectory(store, GROUP);
    const hint = "Run `systemctl restart patina-regional@iad`.";
    expect(await check("always", [GROUP], [61_001])).toMatchObject([{ level: "problem", hint }]);
    expect(await check("never", [GROUP], [61_001])).toMatchObject([{ level: "note", hint }]);
    expect(await check("always", [GROUP], [61_001, GROUP])).toEqual([]);
  });

  test("keeps no host from joining because of one unreadable file", async () => {
    chownSync(store, 61_001, 61_001);
    await new FileObjectStore(store).putIfAbsent("v1/iad/a", new Uint8Array());
    writeFileSync(join(store, "v1/iad/b"), "", { mode: 0o600 });
    expect([await check("if-stuck"), await check("always")]).toMatchObject([
      [{ level: "note" }],
      [{ level: "problem", text: expect.stringContaining("v1/iad/b") }],
    ]);
  });
});

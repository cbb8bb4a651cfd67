/** The file format of a keyring, and the order of the steps of a rotation. */
import { describe, expect, test } from "vitest";
import { installKey, isEarlierRing, type Keyring, newKeyring, removeOldKeys, useNewestKey } from "./keyring.ts";
import { formatKeyring, parseKeyring } from "./keyring-text.ts";

const [one, two] = [new Uint8Array(32).fill(1), new Uint8Array(32).fill(2)];
const text = (change: (ring: { primary: unknown; keys: Record<string, unknown>[] }) => void): string => {
  const ring = JSON.parse(formatKeyring(newKeyring(one))) as { primary: unknown; keys: Record<string, unknown>[] };
  change(ring);
  return JSON.stringify(ring);
};

test("a keyring is read as written", () => {
  const ring = installKey(newKeyring(one), two);
  expect(parseKeyring(formatKeyring(ring), "it")).toEqual(ring);
});

test.each([
  ["no JSON", "{", "not JSON"],
  ["another document", "[]", "expected object"],
  ["no key", text((ring) => (ring.keys = [])), ">=1"],
  ["a key that is too short", text((ring) => (ring.keys = [{ epoch: 1, key: "AAAA" }])), "32 bytes"],
  ["two keys of one epoch", text((ring) => ring.keys.push({ ...ring.keys[0] })), "the same epoch"],
  ["a missing primary key", text((ring) => (ring.primary = 2)), "primary"],
  ["an unknown field", text((ring) => (ring.keys[0] = { ...ring.keys[0], use: true })), "use"],
])("%s is refused with the file and the reason", (_what, content, reason) => {
  expect(() => parseKeyring(content, "/etc/ring")).toThrow(
    expect.objectContaining({ code: "config-invalid", message: expect.stringContaining(reason) }),
  );
  expect(() => parseKeyring(content, "/etc/ring")).toThrow("/etc/ring");
});

describe("an epoch", () => {
  /** Cancels an installed key as an operator does, by deleting it from the file. */
  const cancelled = (written: string) => {
    const document = JSON.parse(written) as { primary: number; keys: { epoch: number }[] };
    const keys = document.keys.filter(({ epoch }) => epoch === document.primary);
    return parseKeyring(JSON.stringify({ ...document, keys }), "it");
  };

  test("is not reused after its key was cancelled", () => {
    const once = cancelled(formatKeyring(installKey(newKeyring(one), two)));
    const twice = cancelled(formatKeyring(installKey(once, two)));
    const ring = installKey(twice, one);
    expect([once, twice, ring].map(({ keys }) => keys.map(({ epoch }) => epoch))).toEqual([[1], [1], [1, 4]]);
    expect(parseKeyring(formatKeyring(twice), "it")).toEqual({ ...newKeyring(one), last: 3 });
  });

  test("is recorded as the last one only while its key waits to be used, so that the previous release reads all other files", () => {
    const installed = installKey(newKeyring(one), two);
    const written = [newKeyring(one), installed, useNewestKey(installed)].map((ring) => formatKeyring(ring));
    expect(written.map((each) => each.includes('"last": 2'))).toEqual([false, true, false]);
  });
});

describe("a rotation", () => {
  const ring = newKeyring(one);
  const installed = installKey(ring, two);
  const used = useNewestKey(installed);

  test("installs, uses and removes a key", () => {
    expect(installed).toEqual({ primary: 1, keys: [...ring.keys, { epoch: 2, key: two }] });
    expect(used.primary).toBe(2);
    expect(removeOldKeys(used)).toEqual({ primary: 2, keys: [{ epoch: 2, key: two }] });
  });

  test("refuses steps in the wrong order, which would cut off members that are behind", () => {
    expect(() => installKey(installed, one)).toThrow(expect.objectContaining({ code: "bad-request" }));
    expect(() => useNewestKey(ring)).toThrow(expect.objectContaining({ code: "bad-request" }));
    expect(() => removeOldKeys(installed)).toThrow(expect.objectContaining({ code: "bad-request" }));
    expect(() => installKey(installKey(used, one), one)).toThrow(expect.objectContaining({ code: "bad-request" }));
    const full = useNewestKey(installKey(used, one));
    expect(() => installKey(full, two)).toThrow("at most 3 keys");
  });
});

test("each step of the rotations is later than all before it", () => {
  const steps = [newKeyring(new Uint8Array(32))];
  const install = (ring: Keyring): Keyring => installKey(ring, new Uint8Array(32));
  for (const step of [install, useNewestKey, removeOldKeys, install]) steps.push(...steps.slice(-1).map(step));
  for (const [i, a] of steps.entries()) for (const [j, b] of steps.entries()) expect(isEarlierRing(a, b)).toBe(i < j);
});

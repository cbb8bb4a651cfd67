/** No single record of the key, and no expiry rule, makes a store unreadable. Repairs neither overwrite nor delete. */
import { randomBytes } from "node:crypto";
import { describe, expect, test } from "vitest";
import { MemoryObjectStore } from "../memory/memory-object-store.ts";
import type { ObjectStore } from "../object-store.ts";
import { type KeyRing, newKeyRing, withNewKey } from "./key-ring.ts";
import { SealedObjectStore } from "./sealed-object-store.ts";
import { keyCopiesIn } from "./key-copies.ts";
import { isRotated, retireOldKeys, rewrapStoreKey } from "./key-rotation.ts";

const DAY_MS = 86_400_000;
const [FIRST, SECOND] = ["sealing/0000000001.json", "sealing/0000000002.json"];
const NOTE = "v1/iad/note.json";

/** Like a bucket of `infra/terraform` for an agent. `lose` is the accident. */
class WritersBucket extends MemoryObjectStore {
  override async delete(key: string): Promise<void> {
    throw new Error(`a writer may not delete ${key}`);
  }

  async lose(key: string): Promise<void> {
    await super.delete(key);
  }
}

type Damage = (bytes: Uint8Array) => Uint8Array | undefined;
const flip =
  (at: number): Damage =>
  (bytes) =>
    bytes.with(at, (bytes[at] ?? 0) ^ 1);
const DAMAGES: Readonly<Record<string, Damage>> = {
  flipped: flip(150),
  cut: (bytes) => bytes.subarray(0, 90),
  deleted: () => undefined,
};

async function damage(bucket: WritersBucket, key: string, how: Damage): Promise<void> {
  const bytes = how((await bucket.get(key)) ?? new Uint8Array());
  await bucket.lose(key);
  if (bytes !== undefined) await bucket.putIfAbsent(key, bytes);
}

const open = (bucket: ObjectStore, ring: KeyRing): SealedObjectStore =>
  new SealedObjectStore(bucket, { ring, entropy: randomBytes });
const noteIn = async (bucket: ObjectStore, ring: KeyRing, key = NOTE): Promise<string> =>
  Buffer.from((await open(bucket, ring).get(key)) ?? []).toString();

async function filled(mode: KeyRing["mode"], wallMs?: () => number) {
  const [bucket, ring] = [new WritersBucket("bucket", wallMs), newKeyRing(mode, randomBytes)];
  const agent = open(bucket, ring);
  await agent.putIfAbsent(NOTE, Buffer.from("kept"));
  return { bucket, ring, agent };
}

describe.each(["signed", "encrypted"] as const)("a %s store", (mode) => {
  describe.each(Object.entries(DAMAGES))("with a %s record", (_name, how) => {
    test.each([FIRST, SECOND])("%s opens without an agent, and the next agent repairs it", async (record) => {
      const { bucket, ring } = await filled(mode);
      await damage(bucket, record, how);
      expect(await noteIn(bucket, ring)).toBe("kept");
      expect(await open(bucket, ring).maintainKeyRecords()).toMatchObject({ isRepair: true });
      expect((await keyCopiesIn(bucket, ring)).intactAtMs).toHaveLength(2);
      expect(await open(bucket, ring).maintainKeyRecords()).toMatchObject({ isRepair: false, written: [] });
    });

    test.each(["writes", "looks"])("and no other is repaired by a running agent that %s", async (what) => {
      const { bucket, ring, agent } = await filled(mode);
      await bucket.lose(SECOND);
      await damage(bucket, FIRST, how);
      await (what === "writes" ? agent.putIfAbsent("v1/iad/more.json", Buffer.from("x")) : agent.maintainKeyRecords());
      expect(await noteIn(bucket, ring)).toBe("kept");
    });
  });

  test("with an earlier release's one record opens, whichever byte has a flipped bit", async () => {
    const { bucket, ring } = await filled(mode);
    await bucket.lose(SECOND);
    for (let at = 0; at < ((await bucket.head(FIRST))?.bytes ?? 0); at += 9) {
      await damage(bucket, FIRST, flip(at));
      expect(await noteIn(bucket, ring), `at ${at}`).toBe("kept");
      await damage(bucket, FIRST, flip(at));
    }
  });

  test.each([
    [() => undefined, "sealing-record-lost", "has no record of its key"],
    [(bytes) => bytes.subarray(0, 90), "checkpoint-forged", "has no intact one"],
    [(bytes) => bytes.fill(48, 130, 170), "sealing-key-wrong", "the record or the key file is damaged"],
  ] satisfies [Damage, string, string][])(
    "without any intact record names the cause (%#)",
    async (how, code, words) => {
      const { bucket, ring } = await filled(mode);
      for (const record of [FIRST, SECOND]) await damage(bucket, record, how);
      await expect(noteIn(bucket, ring)).rejects.toMatchObject({ code, message: expect.stringContaining(words) });
    },
  );

  test("keeps two records on each of sixty days, while objects expire after a week", async () => {
    let nowMs = 0;
    const { bucket, ring, agent } = await filled(mode, () => nowMs);
    for (let day = 1; day <= 60; day++) {
      await agent.putIfAbsent(`v1/iad/${day}.json`, Buffer.from("today"));
      nowMs += DAY_MS;
      for (const { key, modifiedAtMs } of await bucket.list(""))
        if (nowMs - modifiedAtMs >= 7 * DAY_MS) await bucket.lose(key);
      expect((await keyCopiesIn(bucket, ring)).intactAtMs).toHaveLength(2);
      expect(await noteIn(bucket, ring, `v1/iad/${day}.json`)).toBe("today");
      expect(await agent.maintainKeyRecords()).toMatchObject({ isRepair: false });
    }
  });
});

test("an agent with a retired key reports it, and does not bring it back", async () => {
  let nowMs = 0;
  const [bucket, ring] = [new MemoryObjectStore("bucket", () => nowMs), newKeyRing("encrypted", randomBytes)];
  const [agent, both] = [open(bucket, ring), withNewKey(ring, randomBytes)];
  await agent.putIfAbsent(NOTE, Buffer.from("kept"));
  await rewrapStoreKey(bucket, both, randomBytes);
  nowMs += 5 * DAY_MS;
  expect((await agent.maintainKeyRecords())?.written).toHaveLength(2); // The newest records are now of the old key.
  expect(await isRotated(bucket, both)).toBe(true);
  await retireOldKeys(bucket, both);
  await expect(agent.maintainKeyRecords()).rejects.toMatchObject({ code: "sealing-key-wrong" });
  await expect(noteIn(bucket, ring)).rejects.toMatchObject({ code: "sealing-key-wrong" });
  expect(await noteIn(bucket, both)).toBe("kept");
  expect(await bucket.list("sealing/")).toHaveLength(2);
});

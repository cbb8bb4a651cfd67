/** Who may write to a store. */
import { expect, test } from "vitest";
import { MemoryObjectStore } from "../memory/memory-object-store.ts";
import { takeCheckpoint } from "../taking/take.ts";
import { sampleFacts } from "../testing/sample.ts";
import { ownerKey } from "./keys.ts";
import { claimStore } from "./owner.ts";

const WRITER = sampleFacts().by.node;
const STRANGER = "c".repeat(32);

function newStore() {
  const objects = new MemoryObjectStore("owned", () => sampleFacts().takenAtMs);
  return {
    objects,
    claim: async (node: string, ...authorities: string[]) => claimStore(objects, "iad", { authorities, nodes: [node] }),
    fill: async () => takeCheckpoint({ objects, cluster: "iad", path: import.meta.filename, facts: sampleFacts() }),
  };
}

test("of two fleets that find an empty store at once, one gets it", async () => {
  const { claim } = newStore();
  expect((await Promise.all([claim(WRITER, "one"), claim(STRANGER, "other")])).sort()).toEqual(["foreign", "own"]);
});

test("a store without a record is adopted by its writers, even if another fleet comes first", async () => {
  const { claim, fill } = newStore();
  await fill();
  expect(await claim(STRANGER, "staging")).toBe("unproven");
  expect(await claim(WRITER, "production")).toBe("own");
  expect([await claim(STRANGER, "staging"), await claim(STRANGER, "production")]).toEqual(["foreign", "own"]);
});

test("a store follows a rotation, and an authority that a member has exchanged at once", async () => {
  const { claim, fill } = newStore();
  for (const trusted of [["first"], ["first", "second"], ["second"]])
    expect(await claim(STRANGER, ...trusted)).toBe("own");
  await fill();
  expect(await claim(STRANGER, "third")).toBe("foreign");
  expect([await claim(WRITER, "third"), await claim(STRANGER, "third")]).toEqual(["own", "own"]);
});

test("a damaged record locks no member out", async () => {
  const { objects, claim, fill } = newStore();
  await fill();
  await objects.putIfAbsent(ownerKey("iad", 1), new Uint8Array([1]));
  expect([await claim(WRITER, "production"), await claim(STRANGER, "staging")]).toEqual(["own", "foreign"]);
});

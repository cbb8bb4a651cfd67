/** The readers of manifests and records report damage as `checkpoint-damaged`, even if the hash is valid. */
import { fuzz, FUZZ_TEST, type Parser, searchOf, sized } from "@patina/base/testing";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { MemoryObjectStore } from "../memory/memory-object-store.ts";
import { readProofs, recordProof } from "../proof/proof.ts";
import { sampleFacts } from "../testing/sample.ts";
import { canonicalBytes, canonicalJson, type Json, sha256Hex } from "./canonical-json.ts";
import { readGeneration } from "./generation-record.ts";
import { manifestHoldings } from "./holdings-text.ts";
import { generationKey, manifestIdFor } from "./keys.ts";
import { noteLostWrites, readLostWrites } from "./lost-writes.ts";
import { buildManifest, type Manifest, manifestBytes, parseManifest } from "./manifest.ts";
import { withChecksum } from "./record-text.ts";

const chunk = { id: "a".repeat(64), bytes: 9, stored: 5, codec: "brotli" } as const;
const manifest = buildManifest("iad", sampleFacts(), { bytes: 9, sha256: "b".repeat(64), chunks: [chunk] });

const PARSERS: readonly Parser[] = [
  {
    name: "manifests",
    samples: [new TextDecoder().decode(manifestBytes(manifest))],
    parse: (_, bytes) => parseManifest("iad", manifest.id, bytes),
  },
];

test.each(PARSERS)("$name: any input is read or refused", FUZZ_TEST, async (parser) => {
  await expect(fuzz(parser, sized(200, 5000))).resolves.toBeUndefined();
});

type Fields = Readonly<Record<string, Json | undefined>>;

const DAMAGED = { code: "checkpoint-damaged" };
const NOT_CONVERTIBLE = { toString: 1, valueOf: 1 };
const { origin } = manifest.by;

/** Changes fields of the manifest, and parses it under an id with the hash of the new content. */
function parseRehashed(changes: Fields): Manifest {
  const content = { ...manifest, ...changes, id: undefined };
  const id = manifestIdFor(manifest, sha256Hex(canonicalJson(content)));
  return parseManifest("iad", id, canonicalBytes({ ...content, id }));
}

const anyValue = fc.oneof(
  fc.constantFrom<Json | undefined>(undefined, null, true, [], {}, NOT_CONVERTIBLE, [NOT_CONVERTIBLE]),
  fc.maxSafeInteger(),
  fc.string(),
  fc.string({ unit: fc.constantFrom(..."019-,.", "9".repeat(16)), maxLength: 4 }),
);

/** Replaces or removes one field, at any depth. */
function damagedFields(fields: Fields): fc.Arbitrary<Fields> {
  return fc.oneof(
    ...Object.entries(fields).map(([key, value]) => damagedValue(value).map((it) => ({ ...fields, [key]: it }))),
  );
}

function damagedValue(value: Json | undefined): fc.Arbitrary<Json | undefined> {
  if (typeof value !== "object" || value === null) return anyValue;
  const inner = damagedFields(Object.fromEntries(Object.entries(value)));
  return fc.oneof(
    anyValue,
    Array.isArray(value) ? inner.map((items) => Object.values(items).map((it) => it ?? null)) : inner,
  );
}

test("a changed manifest with a new hash passes the hash check", () => {
  expect(parseRehashed({ app: "other" }).app).toBe("other");
});

test("a damaged manifest with a valid hash is usable or reported as damaged", FUZZ_TEST, async () => {
  const property = fc.property(damagedFields(manifest), (fields) => {
    try {
      manifestHoldings(parseRehashed(fields));
    } catch (thrown) {
      const isNewer = typeof fields["minReader"] === "number" && fields["minReader"] > 2;
      expect(thrown).toMatchObject(isNewer ? { code: "checkpoint-unknown" } : DAMAGED);
    }
  });
  await fc.assert(property, searchOf(sized(300, 3000)));
});

test.each<Fields>([
  { takenAtMs: NOT_CONVERTIBLE },
  { generation: NOT_CONVERTIBLE },
  { holdings: { [origin]: "0-4" } },
  { holdings: { [origin]: "9".repeat(16) } },
])("a manifest with %j is damaged", (changes) => {
  expect(() => parseRehashed(changes)).toThrow(expect.objectContaining(DAMAGED));
});

test("a generation record with an impossible time or extreme nesting is damaged", async () => {
  const read = async (bytes: Uint8Array): Promise<unknown> => {
    const objects = new MemoryObjectStore();
    await objects.putIfAbsent(generationKey("iad", 2), bytes);
    return readGeneration(objects, "iad", 2);
  };
  const record = { fmt: 1, cluster: "iad", generation: 2, parent: 1, reason: "", manifestId: null, floor: "1", by: "" };
  await expect(read(withChecksum({ ...record, atMs: 1 }))).resolves.toMatchObject(record);
  await expect(read(Buffer.from(`{"a":${"[".repeat(20_000)}${"]".repeat(20_000)}}`))).rejects.toMatchObject(DAMAGED);
  await expect(read(withChecksum({ ...record, atMs: 9e15 }))).rejects.toMatchObject(DAMAGED);
});

test("a note of lost writes with impossible versions is skipped", async () => {
  const objects = new MemoryObjectStore();
  await noteLostWrites(objects, { ...manifest, holdings: { [origin]: "0-4" } }, "damaged");
  expect(await readLostWrites(objects, "iad", 1)).toEqual([]);
});

test("the record of a test restore with an impossible time is skipped", async () => {
  const objects = new MemoryObjectStore();
  const { id } = manifest;
  const proof = { cluster: "iad", base: id, checkpoint: id, by: "a", tookMs: 1, bytes: 1, rows: 1, sampled: 1 };
  for (const atMs of [1, 9e15]) await recordProof(objects, { ...proof, fmt: 1, atMs });
  expect((await readProofs(objects, "iad")).get(id)?.atMs).toBe(1);
});

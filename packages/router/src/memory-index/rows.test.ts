/** Which rows may enter the map. */
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import type { SqlValue } from "@patina/base";
import { validatePlacement, validateRegion, type PlacementRow, type RegionRow } from "./rows.ts";

const placement: PlacementRow = { app: "web", region: "iad", class: "serving", epoch: 3n, hlc: 7n };
const region: RegionRow = {
  region: "iad",
  generation: 3n,
  heartbeatMs: 1_700_000_000_000n,
  apps: 2n,
  apis: '["http://10.0.0.1:8080","https://[fdaa::1]:443/patina"]',
  location: '{"lat":38.9,"lon":-77.4}',
};

test("a valid row is parsed", () => {
  expect(validatePlacement(placement)).toEqual({
    good: { region: "iad", class: "serving", generation: 3, highWater: 7n },
  });
  expect(validateRegion(region)).toEqual({
    good: {
      region: "iad",
      generation: 3,
      heartbeatMs: 1_700_000_000_000,
      apps: 2,
      apis: ["http://10.0.0.1:8080", "https://[fdaa::1]:443/patina"],
      location: { lat: 38.9, lon: -77.4 },
    },
  });
  expect(validateRegion({ ...region, location: "" })).not.toHaveProperty("good.location");
});

describe("an invalid row is refused with the reason", () => {
  test.each<[Partial<PlacementRow>, string]>([
    [{ app: "" }, "name"],
    [{ app: "a".repeat(256) }, "name"],
    [{ app: "web\n" }, "name"],
    [{ app: 7n }, "name"],
    [{ region: "IAD" }, "region"],
    [{ class: "gone" }, "class"],
    [{ epoch: 0n }, "generation"],
    [{ epoch: 1n << 60n }, "generation"],
    [{ hlc: -1n }, "high-water"],
    [{ hlc: 1.5 }, "high-water"],
  ])("%o", (part, word) => {
    expect(validatePlacement({ ...placement, ...part })).toMatchObject({ bad: expect.stringContaining(word) });
  });

  test.each<[Partial<RegionRow>, string]>([
    [{ region: "" }, "region"],
    [{ generation: null }, "generation"],
    [{ heartbeatMs: "never" }, "heartbeat"],
    [{ apps: -1n }, "apps"],
    [{ apis: "not json" }, "agents"],
    [{ apis: "{}" }, "agents"],
    [{ apis: '["javascript:alert(1)"]' }, "no agent"],
    [{ apis: '["http://user:secret@host"]' }, "no agent"],
    [{ location: '{"lat":91,"lon":0}' }, "location"],
    [{ location: '{"lat":"1"}' }, "location"],
  ])("%o", (part, word) => {
    expect(validateRegion({ ...region, ...part })).toMatchObject({ bad: expect.stringContaining(word) });
  });
});

test("an agent with an unusable address is left out, and so are agents beyond the limit", () => {
  const odd = ["http://user:secret@host", 7, "HTTP://B", "http://a?via=lb", "http://a"];
  expect(validateRegion({ ...region, apis: JSON.stringify(odd) })).toMatchObject({
    good: { apis: ["http://B", "http://a"] },
  });
  const many = JSON.stringify(Array(65).fill("http://a"));
  expect(validateRegion({ ...region, apis: many })).toMatchObject({ good: { apis: Array(64).fill("http://a") } });
});

test("random content never throws", async () => {
  const value: fc.Arbitrary<SqlValue> = fc.oneof(
    fc.constant(null),
    fc.bigInt(-(1n << 63n), (1n << 63n) - 1n),
    fc.double(),
    fc.string(),
    fc.json(),
    fc.uint8Array(),
  );
  const property = fc.property(fc.array(value, { minLength: 5, maxLength: 5 }), (values) => {
    const [a = null, b = null, c = null, d = null, e = null] = values;
    validatePlacement({ app: a, region: b, class: c, epoch: d, hlc: e });
    validateRegion({ region: a, generation: b, heartbeatMs: c, apis: d, location: e, apps: a });
  });
  await fc.assert(property, { numRuns: 500 });
});

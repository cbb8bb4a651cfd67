/** A patch leads from one state to the next, whatever they are. */
import { defaultEndpointRules } from "@patina/endpoints";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import type { AnyPart, FleetPart, PartPatch, RegionPart } from "./messages.ts";
import { columnsOf, shortPart } from "./parts.ts";
import { applyPatch, patchOf } from "./patch.ts";

const COLUMNS = columnsOf(defaultEndpointRules);
const name = fc.constantFrom("a", "b", "__proto__", "machines");
const mapOf = <T>(value: fc.Arbitrary<T>) => fc.array(fc.tuple(name, value), { maxLength: 3 }).map(Object.fromEntries);
const ROWS = ["a", "b", "c"].flatMap((id) => [1, 2].map((meta) => ({ id, Address: id, node: id, meta })));
const row = fc.constantFrom(...ROWS).chain((it) => fc.constantFrom(it, { ...it }));
const rows = fc.array(row, { maxLength: 6 });
const circumstances = {
  hosts: fc.constantFrom({}, { worker: {} }, { node: { a: "dead" } }),
  moves: mapOf(fc.record({ number: fc.nat(2), row }, { requiredKeys: ["number"] })),
  out: fc.record({ checks: mapOf(name), registrars: fc.array(name, { maxLength: 2 }) }, { requiredKeys: [] }),
};
const regionPart = fc.record(
  { machines: rows, class: fc.constantFrom(null, "serving"), ...circumstances },
  { requiredKeys: ["machines"] },
);
const region = fc.record(
  { region: name, instances: rows, ageMs: fc.nat(1), ...circumstances },
  { requiredKeys: ["region", "instances"] },
);
const fleetPart = fc.record(
  {
    regions: fc.uniqueArray(region, { selector: (it) => it.region }),
    missing: fc.array(name, { maxLength: 1 }),
    blind: fc.constant(true),
  },
  { requiredKeys: ["regions"] },
);

/** As it arrives. Keys are sorted, since their order means nothing. */
const sent = <T>(value: T): T => JSON.parse(JSON.stringify(value)) as T;
const textOf = (value: unknown): string =>
  JSON.stringify(value, (_, it: unknown) =>
    typeof it === "object" && it !== null && !Array.isArray(it)
      ? Object.entries(it).sort(([a], [b]) => (a < b ? -1 : 1))
      : it,
  );

test.each([
  ["a region", regionPart as fc.Arbitrary<unknown> as fc.Arbitrary<RegionPart>],
  ["a router", fleetPart as fc.Arbitrary<unknown> as fc.Arbitrary<FleetPart>],
])("of the parts of %s", async (_, part: fc.Arbitrary<AnyPart>) => {
  const property = fc.property(part, part, fc.constantFrom(undefined, COLUMNS), (before, after, columns) => {
    const formOf = (it: AnyPart): AnyPart => sent(columns === undefined ? it : shortPart(it, columns));
    const patch: PartPatch = sent(patchOf(before, after, columns) ?? {});
    expect(textOf(applyPatch(formOf(before), patch))).toBe(textOf(formOf(after)));
    expect(patchOf(after, sent(after), columns)).toBeUndefined();
  });
  await fc.assert(property, { seed: 1, numRuns: 2000 });
});

test("a patch of another state is refused", () => {
  expect(() => applyPatch({ machines: [] }, { rows: [[0, 1]] })).toThrow("copies only rows that were there");
});

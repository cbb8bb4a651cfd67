/** Which machine gets a request, and which one its retry. */
import { expect, test } from "vitest";
import { Picker } from "./picking.js";
import type { Endpoint } from "./placement.js";

const TURNS = 1000;

/** The id's first letter is its region. */
function machine(id: string, more: Partial<Endpoint> = {}): Endpoint {
  return { id, region: id.slice(0, 1), host: id, port: 80, health: "passing", ...more };
}

function pickerOf(endpoints: readonly Endpoint[]): Picker {
  const picker = new Picker();
  picker.take(endpoints);
  return picker;
}

const critical = { health: "critical" } as const;

test.each<[string, Endpoint[], Record<string, number>]>([
  ["a plain list", [machine("z1"), machine("z2"), machine("a1")], { z1: 50, z2: 50 }],
  [
    "shares",
    [
      machine("z1", { share: 0.15 }),
      machine("z2", { share: 0.05 }),
      machine("a1", { share: 0.8 }),
      machine("b1", { share: 0 }),
    ],
    { z1: 15, z2: 5, a1: 80 },
  ],
  ["a silent first region", [machine("z1", critical), machine("a1"), machine("b1")], { a1: 100 }],
  ["the last resort", [machine("z1", critical), machine("z2", critical), machine("a1", critical)], { z1: 50, z2: 50 }],
])("%s: each machine gets its part, also while the list is replaced", (_, endpoints, percents) => {
  const [picker, counts] = [new Picker(), new Map<string, number>()];
  for (let turn = 0; turn < TURNS; turn++) {
    picker.take(endpoints);
    const { id = "none" } = picker.pick([]) ?? {};
    counts.set(id, (counts.get(id) ?? 0) + 1);
  }
  expect(Object.fromEntries([...counts].map(([id, count]) => [id, Math.round((100 * count) / TURNS)]))).toEqual(
    percents,
  );
});

test.each([{}, { share: 0.5 }])(
  "retries use up the near machines with %o, then each further region, and then end",
  (near) => {
    const picker = pickerOf([machine("z1", near), machine("z2", near), machine("a1"), machine("a2"), machine("b1")]);
    const tried: Endpoint[] = [];
    for (let next = picker.pick(tried); next !== undefined; next = picker.pick(tried)) tried.push({ ...next });
    expect(tried.map(({ region }) => region).join("")).toBe("zzaab");
    expect(new Set(tried.map(({ id }) => id)).size).toBe(5);
  },
);

test("a retry avoids another row of the same server, but not another port of its host", () => {
  const [first, twin, neighbour] = [
    machine("z1"),
    machine("z2", { host: "z1" }),
    machine("z3", { host: "z1", port: 81 }),
  ];
  expect(pickerOf([first, twin, neighbour]).pick([first])).toBe(neighbour);
  expect(pickerOf([first, twin]).pick([first])).toBeUndefined();
  expect(pickerOf([]).pick([])).toBeUndefined();
});

/** Which machine gets a request, and which one its retry. */
import { expect, test } from "vitest";
import { AVOID_FOR_MS, FAILURES_MAX, Picker, RETRIES_AVOID_FOR_MS } from "./picking.ts";
import type { Endpoint } from "./placement.ts";

const TURNS = 1000;

/** The id's first letter is its region. */
function machine(id: string, more: Partial<Endpoint> = {}): Endpoint {
  return { id, region: id.slice(0, 1), host: id, port: 80, health: "passing", ...more };
}

function pickerOf(endpoints: readonly Endpoint[], now = (): number => 0): Picker {
  const picker = new Picker(now);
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

/** The percentage of picks that each machine gets. */
function percentsOf(picker: Picker, tried: readonly Endpoint[] = []): Record<string, number> {
  const ids = Array.from({ length: TURNS }, () => picker.pick(tried)?.id ?? "none");
  const percentOf = (id: string): number => Math.round((100 * ids.filter((it) => it === id).length) / TURNS);
  return Object.fromEntries([...new Set(ids)].map((id) => [id, percentOf(id)]));
}

test("a failed machine is avoided for a limited time, also after the list is replaced", () => {
  let nowMs = 0;
  const endpoints = [machine("z1"), machine("z2"), machine("z3"), machine("a1")];
  const picker = pickerOf(endpoints, () => nowMs);
  picker.reportFailure(machine("z1"));
  nowMs = AVOID_FOR_MS - 1;
  picker.reportFailure(machine("z2"));
  picker.take(structuredClone(endpoints));
  expect(percentsOf(picker)).toEqual({ z3: 100 });
  nowMs = AVOID_FOR_MS;
  expect(percentsOf(picker)).toEqual({ z1: 50, z3: 50 });
  expect(picker.endpoints).toEqual(endpoints);
});

test("failures never move traffic to another region, and never leave a pick empty", () => {
  const [z1, z2, a1] = [machine("z1", { share: 0.1 }), machine("z2", { share: 0.1 }), machine("a1", { share: 0.8 })];
  const shared = pickerOf([z1, z2, a1]);
  shared.reportFailure(z1);
  expect(percentsOf(shared)).toEqual({ z2: 20, a1: 80 });
  for (const failed of [z2, a1]) shared.reportFailure(failed);
  expect(percentsOf(shared)).toEqual({ z1: 10, z2: 10, a1: 80 });

  const plain = pickerOf([machine("z1"), machine("z2"), machine("a1")]);
  for (const failed of [z1, z2]) plain.reportFailure(failed);
  expect(percentsOf(plain)).toEqual({ z1: 50, z2: 50 });
  expect(percentsOf(plain, [z1])).toEqual({ z2: 100 });
  expect(percentsOf(plain, [z1, z2])).toEqual({ a1: 100 });
});

test("a retry avoids a failed machine for longer than a first try does", () => {
  let nowMs = 0;
  const picker = pickerOf([machine("z1"), machine("z2"), machine("z3")], () => nowMs);
  const retried = (): string[] => Object.keys(percentsOf(picker, [machine("z1")])).sort();
  picker.reportFailure(machine("z2"));
  nowMs = RETRIES_AVOID_FOR_MS - 1;
  expect(retried()).toEqual(["z3"]);
  nowMs = RETRIES_AVOID_FOR_MS;
  expect(retried()).toEqual(["z2", "z3"]);
});

test("the oldest failure is forgotten when too many are reported", () => {
  const picker = pickerOf([machine("z1"), machine("z2")]);
  picker.reportFailure(machine("z1"));
  for (let n = 1; n < FAILURES_MAX; n++) picker.reportFailure(machine(`gone${n}`));
  expect(percentsOf(picker)).toEqual({ z2: 100 });
  picker.reportFailure(machine("gone"));
  expect(percentsOf(picker)).toEqual({ z1: 50, z2: 50 });
});

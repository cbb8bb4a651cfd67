/** Which instances count as the same, and the reason for each difference. */
import { expect, test } from "vitest";
import { differencesOf, type Instance, type Worker } from "./differences.ts";

const WEB: Instance = {
  service: "web",
  spelling: "web",
  node: "n",
  id: "a",
  address: "h:1",
  tags: [],
  weight: 1,
  meta: {},
  isNodeDown: false,
  failure: undefined,
};
const failing = (status: string): Partial<Instance> => ({ failure: { status, text: "disk is full" } });

function found(consul: readonly Partial<Instance>[], patina: readonly Partial<Instance>[], workers?: Worker[]): string {
  const whole = (all: readonly Partial<Instance>[]): Instance[] => all.map((it) => ({ ...WEB, ...it }));
  return differencesOf(whole(consul), whole(patina), workers)
    .map((it) => `${it.name.replace(":web", "")} ${it.consul} ${it.patina}: ${it.reason}`)
    .join("\n");
}

test.each<[Partial<Instance>[], Partial<Instance>[], RegExp]>([
  [[{}], [{ node: "another" }], /^$/],
  [[{}], [{ id: "n/file/a" }], /^$/],
  [[failing("critical")], [], /^passing critical absent: /],
  [[{ ...failing("critical"), isNodeDown: true }], [], /^$/],
  [[failing("warning")], [failing("critical")], /^warning warning critical: Consul's DNS/],
  [[failing("critical")], [{ ...failing("critical"), address: "i:1" }], /^address h:1 i:1: /],
  [[{ meta: { role: "primary" } }], [{ meta: { role: "standby" } }], /^meta role=primary role=standby: /],
  [[{ meta: { role: "" } }], [{}], /^meta role= absent: /],
  [[{}], [{ meta: { region: "iad" } }], /^$/],
  [[failing("critical")], [failing("critical")], /^$/],
  [[failing("warning")], [], /^passing warning absent: /],
  [[failing("critical")], [failing("warning")], /^passing critical warning: /],
  [[], [failing("warning")], /^passing absent warning: /],
  [[{}, { id: "b", spelling: "Web" }], [{}, { id: "b", spelling: "Web" }], /^name web Web: [^\n]*one spelling$/],
  [[{}], [{ tags: ["b"], weight: 2 }], /^tags \[\] \["b"\]: .*\nweight 1 2: /],
  [[{}], [{ address: "i:1" }], /^address h:1 i:1: .*--address$/],
  [[{}], [failing("critical")], /^passing passing critical: disk is full$/],
  [[failing("warning")], [{}], /^warning warning passing: .*--only-passing$/],
  [[{}], [{}, { id: "twice" }], /^passing absent passing: its row does not come from Consul[^\n]*$/],
  [[{}, { id: "b" }], [{}], /^passing passing absent: no region[^\n]*$/],
])("%j beside %j", (consul, patina, wanted) => expect(found(consul, patina)).toMatch(wanted));

test.each([
  ["m", {}, "the node is external"],
  ["N", { docker: "running" }, "has no registrar with --from-consul"],
  ["n", { consul: "silent" }, "has stopped, or cannot read Consul"],
  ["n", { consul: "running" }, "token may not read it"],
])("an absent instance, with the worker %s and %j", (worker, registrars, wanted) => {
  expect(found([{}], [], [{ worker, registrars }])).toContain(wanted);
});

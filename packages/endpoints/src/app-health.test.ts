/** Which machines count as passing, failing and silent. */
import { expect, test } from "vitest";
import { AppTrouble, countByHealth, isAllFailing } from "./app-health.ts";
import { defaultEndpointRules } from "./endpoint-rules.ts";
import { listMachines } from "./judge.ts";
import { type MachineRow, tagsOf } from "./labels.ts";
import type { OutOfService } from "./out.ts";
import { healthOfRow } from "./row-health.ts";

const row = (id: string, state: string, tags = ""): MachineRow => ({ id, state, tags, worker: "w", address: "h:1" });
const [PASSING, STOPPED] = [row("w/file/a", "started"), row("w/file/b", "stopped")];
const TAGGED = row("w/file/c", "stopped", '["v2","patina.failing"]');

const health = (instances: MachineRow[], out: OutOfService = {}) =>
  countByHealth(listMachines([{ region: "iad", instances, out }], defaultEndpointRules));

test("a stopped machine fails by its tag or by its registrar's report, and maintenance overrules the tag", () => {
  expect(health([PASSING, STOPPED, TAGGED])).toEqual({ passing: 1, failing: 1, silent: 0 });
  expect(health([STOPPED], { checks: { "w/file/b": "check c fails" } }).failing).toBe(1);
  expect(health([TAGGED], { checks: { "w/file/c": "maintenance: deploy" } }).failing).toBe(0);
  expect(health([row("d", "stopped", "patina.failing-over"), row("e", "started", "patina.failing")]).failing).toBe(0);
  expect(tagsOf(TAGGED)).toEqual(["v2"]);
});

test("silence hides a check's result, and a drained machine is in no count", () => {
  const all = [PASSING, STOPPED, TAGGED];
  expect(health(all, { registrars: ["w/file/"] })).toEqual({ passing: 0, failing: 0, silent: 2 });
  expect(health(all, { workers: { w: "drained" } })).toEqual({ passing: 0, failing: 0, silent: 0 });
});

test("only checks make an app all failing", () => {
  const apps = [[TAGGED, STOPPED], [TAGGED, PASSING], [STOPPED], []];
  expect(apps.map((rows) => isAllFailing(health(rows)))).toEqual([true, false, false, false]);
});

test.each([
  ["passing", PASSING, {}],
  ["passing", { ...PASSING, address: "" }, {}],
  ["invalid-address", { ...PASSING, address: "http://1.2.3.4:80" }, {}],
  ["drained", PASSING, { workers: { w: "drained" } }],
  ["registrar-down", TAGGED, { registrars: ["w/file/"] }],
  ["failed-check", TAGGED, {}],
  [undefined, TAGGED, { checks: { "w/file/c": "maintenance: deploy" } }],
  [undefined, STOPPED, { workers: { w: "drained" } }],
] as const)("a row's trouble is %s: %j, %j", (trouble, machine, out) => {
  expect(healthOfRow({ region: "iad", instances: [machine], out }, machine, defaultEndpointRules)).toBe(trouble);
});

test("a row without an address does not hide that an app's endpoints are gone", () => {
  const job = { ...PASSING, id: "job", worker: "other", address: "" };
  const causeOf = (...instances: MachineRow[]) => {
    const trouble = new AppTrouble();
    trouble.add({ region: "iad", instances, out: { workers: { w: "drained" } } }, defaultEndpointRules);
    return trouble.cause;
  };
  expect([
    causeOf(job, PASSING),
    causeOf(PASSING, job),
    causeOf(job, STOPPED),
    causeOf({ ...job, worker: "w" }),
  ]).toEqual(["drained", "drained", undefined, "drained"]);
});

test("a starting machine does not make its app unhealthy, and hides no other machine's trouble", () => {
  const starting = { ...TAGGED, id: "w/docker/d", meta: '{"patina_status":"starting: not yet"}' };
  const causeOf = (instances: MachineRow[], out: OutOfService = {}) => {
    const trouble = new AppTrouble();
    trouble.add({ region: "iad", instances, out }, defaultEndpointRules);
    return trouble.cause;
  };
  expect([
    causeOf([starting]),
    causeOf([TAGGED, starting]),
    causeOf([starting], { registrars: ["w/docker/"] }),
  ]).toEqual([undefined, "failed-check", "registrar-down"]);
});

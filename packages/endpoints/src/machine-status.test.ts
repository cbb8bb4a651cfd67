/** The words for a machine, from rows of this release's registrar, of an earlier one, and of users. */
import { expect, test } from "vitest";
import { exampleAmong } from "./app-health.ts";
import { defaultEndpointRules } from "./endpoint-rules.ts";
import { listMachines } from "./judge.ts";
import { type MachineRow, metaOf } from "./labels.ts";
import { containerOf, describingMeta, statusText } from "./machine-status.ts";
import type { OutOfService } from "./out.ts";
import { statusOfRow } from "./row-health.ts";

const ID = "w/docker/c";
const STOPPED = { id: ID, worker: "w", state: "stopped", address: "10.0.0.1:80" };
const TAGGED = { ...STOPPED, tags: '["patina.failing"]' };
const REPORT = { checks: { [ID]: "check c fails: 503" } };
const saying = (row: MachineRow, status: string) => ({ ...row, meta: JSON.stringify({ patina_status: status }) });

test.each<[string, MachineRow, OutOfService]>([
  ["healthy", { ...STOPPED, state: "started" }, REPORT],
  ["stopped", STOPPED, {}],
  ["stopped: its state is suspended", { ...STOPPED, state: "suspended" }, {}],
  ["stopped: maintenance: deploy", STOPPED, { checks: { [ID]: "maintenance: deploy" } }],
  ["failing: it does not pass its checks", TAGGED, {}],
  ["failing: check c fails: 503", STOPPED, REPORT],
  ["failing: check c fails: 503", saying(TAGGED, "failing: check c fails"), REPORT],
  ["failing: it crashed", saying(TAGGED, "failing: it crashed"), REPORT],
  ["stopped: it is paused", saying(STOPPED, "stopped: it is paused"), REPORT],
  ["starting: not yet", saying(TAGGED, "starting: not yet"), {}],
  ["starting: not yet (check c fails: 503)", saying(TAGGED, "starting: not yet"), REPORT],
  [
    "failing: the lease of its registrar or scheduler has expired",
    saying(TAGGED, "starting: x"),
    { registrars: ["w/docker/"] },
  ],
  ["stopped", saying(STOPPED, "a user's value"), {}],
  ["stopped", { ...STOPPED, meta: "{patina_status" }, {}],
])("%s", (wanted, row, out) => {
  expect(statusText(statusOfRow({ region: "iad", instances: [row], out }, row, defaultEndpointRules))).toBe(wanted);
});

test("clients get the container, but not the status, and texts are short and printable", () => {
  const container = { name: "web\u001b", image: "😀".repeat(500) };
  const row = { meta: JSON.stringify(describingMeta({ status: "failing", cause: "x".repeat(999) }, container)) };
  expect(Object.keys(metaOf(row))).toEqual(["patina_container", "patina_image"]);
  expect(containerOf(row)).toEqual({ name: expect.not.stringContaining("\u001b"), image: `${"😀".repeat(99)}…` });
  expect(metaOf(saying({}, "a user's value"))).toEqual({ patina_status: "a user's value" });
  expect(describingMeta({ status: "healthy" })).toEqual({});
});

test("a starting machine is an app's example only if no other is failing", () => {
  const [starting, failing] = [saying(TAGGED, "starting: not yet"), { ...saying(TAGGED, "failing: crash"), id: "f" }];
  const exampleOf = (...instances: MachineRow[]) =>
    exampleAmong(listMachines([{ region: "iad", instances }], defaultEndpointRules));
  expect(exampleOf(starting)?.status).toBe("starting");
  const wanted = { name: "f", worker: "w", status: "failing", cause: "crash" };
  expect([exampleOf(starting, failing), exampleOf(failing, starting), exampleOf(STOPPED)]).toEqual([
    wanted,
    wanted,
    undefined,
  ]);
});

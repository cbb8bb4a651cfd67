/** A router of 0.7.0 has a check's output in its responses, which a worker must not pass on. */
import { defaultEndpointRules, listMachines } from "@patina/endpoints";
import { expect, test } from "vitest";
import { healthEntryOf, withoutOutputsInChecks } from "./documents.ts";

function responseWith(failure: string, indent: number): string {
  const instances = [{ id: "a", worker: "w", state: "stopped", address: "[::1]:80" }];
  const machines = listMachines([{ region: "iad", instances, out: { checks: { a: failure } } }], defaultEndpointRules);
  const entries = machines.map((it) => healthEntryOf({ ...it, app: "web" }));
  return JSON.stringify(entries, undefined, indent);
}

test.each([0, 4])("a relayed response, indented by %i, loses only the outputs", (indent) => {
  const relayed = responseWith('check "c" fails: HTTP GET http://h/: 503 Output: {"Output":"SECRET\\"}', indent);
  expect(relayed).toContain("SECRET");
  expect(withoutOutputsInChecks(relayed)).toBe(responseWith('check "c" fails: status 503', indent));
});

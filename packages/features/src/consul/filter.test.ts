/** Filters select what Consul's would, and mistakes are errors instead of empty lists. */
import { expect, test } from "vitest";
import { parseFilter } from "./filter.ts";

const ENTRY = {
  Service: { Port: 80, Tags: ["v1"], Meta: { env: "prod", "a.b": "x" }, Proxy: {}, Connect: {} },
  Checks: [{ Status: "passing" }],
};

test.each([
  ['Service.Meta.env == "prod" and Service.Port == 80', true],
  ['Service.Meta["a.b"] != `x`', false],
  ["Service.Meta.other == x", false],
  ["v1 in Service.Tags or v2 in Service.Tags and Service.Port == 1", true],
  ["(v1 in Service.Tags or v2 in Service.Tags) and Service.Port == 1", false],
  ["Checks.Status == passing", true],
  ['Service.Kind=="" and Service.Connect.Native == false and Service.Proxy.Upstreams is empty', true],
  ['Service.Kind == "connect-proxy" or Service.Proxy.DestinationServiceName != ""', false],
  ["not env not in Service.Meta", true],
  ['Service.Meta.env contains "ro" and Service.Tags is not empty', true],
])("%s is %s", (text, result) => expect(parseFilter(text)(ENTRY)).toBe(result));

test.each([
  "foo",
  "Service.Prot == 80",
  'Checks.Kind == ""',
  "(Service.Port == 80",
  "Service.Port > 1",
  'Service.Meta.env matches "p"',
  "(".repeat(501),
])("mistake %# is refused", (text) => expect(() => parseFilter(text)(ENTRY)).toThrow("Failed to create"));

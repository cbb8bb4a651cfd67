/** The parsers of Consul's filters and queries survive any input. */
import { ConsulError } from "@patina/consul-protocol";
import { fuzz, FUZZ_TEST, type Parser, sized } from "@patina/base/testing";
import { expect, test } from "vitest";
import { parseFilter } from "./filter.ts";
import { parseQuery } from "./query.ts";

const PARSERS: readonly Parser[] = [
  {
    name: "Consul's filters",
    samples: ['not (Service.Meta.a == "b" or "x" in Service.Tags) and Service.Meta["c"] is not empty'],
    refusal: ConsulError,
    parse: (text) => parseFilter(text)({ Service: { Meta: { a: "b" }, Tags: ["x"] } }),
  },
  {
    name: "Consul's queries",
    samples: ["wait=5m&index=12&passing=1&tag=a&node-meta=a:b&stale"],
    refusal: ConsulError,
    parse: (text) => parseQuery(new URL(`http://localhost/v1/health/service/a?${text}`)),
  },
];

test.each(PARSERS)("$name: any input is read or refused", FUZZ_TEST, async (parser) => {
  await expect(fuzz(parser, sized(200, 20_000))).resolves.toBeUndefined();
});

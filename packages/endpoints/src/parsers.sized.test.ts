/** The parsers of machines' addresses survive any input. */
import { fuzz, FUZZ_TEST, type Parser, sized } from "@patina/base/testing";
import { expect, test } from "vitest";
import { parseAddress } from "./address.ts";

const PARSERS: readonly Parser[] = [
  {
    name: "addresses of machines",
    samples: ["10.0.0.1:80", "[fd00::1]:443", "fd00::1", "a.example"],
    parse: parseAddress,
  },
];

test.each(PARSERS)("$name: any input is read or refused", FUZZ_TEST, async (parser) => {
  await expect(fuzz(parser, sized(200, 20_000))).resolves.toBeUndefined();
});

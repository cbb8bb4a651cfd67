/** The parsers of Corrosion's bodies survive any input. */
import { fuzz, FUZZ_TEST, type Parser, sized } from "@patina/base/testing";
import { expect, test } from "vitest";
import { parseJson, statementsOf } from "./http/bodies.ts";
import { HttpError } from "./http/exchange.ts";

const PARSERS: readonly Parser[] = [
  {
    name: "Corrosion's transactions",
    samples: [
      '["a", ["b", [1, 2.0, 9007199254740993, [0, 255], null, true]], {"query": "c", "named_params": {":x": 1e30}}]',
    ],
    refusal: HttpError,
    parse: (_, bytes) => statementsOf(parseJson(Buffer.from(bytes))),
  },
];

test.each(PARSERS)("$name: any input is read or refused", FUZZ_TEST, async (parser) => {
  await expect(fuzz(parser, sized(200, 20_000))).resolves.toBeUndefined();
});

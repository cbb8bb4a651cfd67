/** The parsers of requests' bodies survive any input. */
import { Readable } from "node:stream";
import { fuzz, FUZZ_TEST, type Parser, sized } from "@patina/base/testing";
import { expect, test } from "vitest";
import { parseExactly, parseKeepingReals, stringifyExactly } from "./exact-json.ts";
import { linesOf } from "./ndjson-lines.ts";
import { readObjectLine } from "./object-line.ts";
import { parseTransaction } from "./statement.ts";

const TRANSACTION =
  '["a", ["b", [1, 2.0, 9007199254740993, [0, 255], null]], {"query": "c\\"", "named_params": {":x": {"y": 1e30}}}]';

const PARSERS: readonly Parser[] = [
  {
    name: "transactions",
    samples: [TRANSACTION],
    refusal: SyntaxError,
    parse: (text) => parseTransaction(parseExactly(text), 100),
  },
  {
    name: "exact JSON",
    samples: [TRANSACTION],
    refusal: SyntaxError,
    parse: (text) => stringifyExactly(parseKeepingReals(text)),
  },
  {
    name: "streams of objects",
    samples: ['{"id":"a","n":12345678901234567890}\r\n\n{"id":[1,2],"m":{"x":1.5}}'],
    parse: async (_, bytes) => {
      for await (const lines of linesOf(Readable.from([bytes.subarray(0, 9), bytes.subarray(9)]), 2000))
        for (const line of lines) readObjectLine(line.bytes);
    },
  },
];

test.each(PARSERS)("$name: any input is read or refused", FUZZ_TEST, async (parser) => {
  await expect(fuzz(parser, sized(200, 20_000))).resolves.toBeUndefined();
});

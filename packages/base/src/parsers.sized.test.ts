/** The parsers of numbers and durations survive any input. */
import { expect, test } from "vitest";
import { exactInteger, exactReal, plainNumber } from "./decimal.ts";
import { durationMs } from "./duration.ts";
import { fuzz, FUZZ_TEST, type Parser } from "./testing/fuzz.ts";
import { sized } from "./testing/sized.ts";

const PARSERS: readonly Parser[] = [
  {
    name: "numbers",
    samples: ["-12.50e+3", "9223372036854775807"],
    parse: (text) => [exactInteger(text), exactReal(text), plainNumber(text)],
  },
  { name: "durations", samples: ["1h30m", "1.5s", "250ms"], parse: durationMs },
];

test.each(PARSERS)("$name: any input is read or refused", FUZZ_TEST, async (parser) => {
  await expect(fuzz(parser, sized(200, 20_000))).resolves.toBeUndefined();
});

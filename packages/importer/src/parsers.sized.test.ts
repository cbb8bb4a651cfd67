/** The parsers of imported files survive any input. */
import { Readable } from "node:stream";
import { fuzz, FUZZ_TEST, type Parser, sized } from "@patina/base/testing";
import { expect, test } from "vitest";
import { csvRecords } from "./csv-records.ts";

const PARSERS: readonly Parser[] = [
  {
    name: "CSV",
    samples: ['id,a\r\n1,"x ""y"",\nz"\n\n2, "b"\n'],
    parse: async (_, bytes) =>
      Readable.from(
        csvRecords(Readable.from([bytes.subarray(0, 9), bytes.subarray(9)]), { delimiter: ",", isPadded: true }),
      ).toArray(),
  },
];

test.each(PARSERS)("$name: any input is read or refused", FUZZ_TEST, async (parser) => {
  await expect(fuzz(parser, sized(200, 20_000))).resolves.toBeUndefined();
});

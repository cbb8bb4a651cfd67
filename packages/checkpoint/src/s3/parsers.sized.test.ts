/** The parsers of stores' URLs survive any input. */
import { fuzz, FUZZ_TEST, type Parser, sized } from "@patina/base/testing";
import { expect, test } from "vitest";
import { parseS3Url } from "./s3-url.ts";

const PARSERS: readonly Parser[] = [
  {
    name: "S3 URLs",
    samples: ["s3://bucket/a/b?region=x&endpoint=https://s3.example:9000&path_style=1"],
    parse: parseS3Url,
  },
];

test.each(PARSERS)("$name: any input is read or refused", FUZZ_TEST, async (parser) => {
  await expect(fuzz(parser, sized(200, 20_000))).resolves.toBeUndefined();
});

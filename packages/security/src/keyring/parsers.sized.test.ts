/** The parsers of key files survive any input. */
import { fuzz, FUZZ_TEST, type Parser, sized } from "@patina/base/testing";
import { expect, test } from "vitest";
import { formatKeyring, parseKeyring } from "./keyring-text.ts";
import { newKeyring } from "./keyring.ts";

const PARSERS: readonly Parser[] = [
  {
    name: "keyrings",
    samples: [formatKeyring(newKeyring(new Uint8Array(32).fill(7)))],
    parse: (text) => parseKeyring(text, "f"),
  },
];

test.each(PARSERS)("$name: any input is read or refused", FUZZ_TEST, async (parser) => {
  await expect(fuzz(parser, sized(200, 20_000))).resolves.toBeUndefined();
});

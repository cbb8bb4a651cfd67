/** The parsers of addresses and text files survive any input. */
import { fuzz, FUZZ_TEST, type Parser, sized } from "@patina/base/testing";
import { expect, test } from "vitest";
import { parseAddress } from "./address.ts";
import { parseJsonText } from "./text/json-file.ts";
import { decodePem } from "./text/pem.ts";
import { decodeText } from "./text/text-file.ts";

const PARSERS: readonly Parser[] = [
  { name: "addresses", samples: ["127.0.0.1:80", "[::1]:7100", "a.example:1"], parse: parseAddress },
  {
    name: "JSON files",
    samples: ['{"a": [1, -2.5e3, true, null],\n "b": "\\u00e9"}'],
    parse: (text) => parseJsonText(text, "f", "config-invalid"),
  },
  {
    name: "PEM files",
    samples: ["note\n-----BEGIN CERTIFICATE-----\nQUJD\n-----END CERTIFICATE-----\n"],
    parse: (_, bytes) => decodePem(bytes, "f"),
  },
  {
    name: "text files",
    samples: ['\ufeffa = \'é\' # note\r\nb = """x"""\n'],
    parse: (_, bytes) => decodeText(bytes, "f", { code: "config-invalid", comments: "toml" }),
  },
];

test.each(PARSERS)("$name: any input is read or refused", FUZZ_TEST, async (parser) => {
  await expect(fuzz(parser, sized(200, 20_000))).resolves.toBeUndefined();
});

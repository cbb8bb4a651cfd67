/** The parser of manifests survives any input. */
import { fuzz, FUZZ_TEST, type Parser, sized } from "@patina/base/testing";
import { expect, test } from "vitest";
import { sampleFacts } from "../testing/sample.js";
import { buildManifest, manifestBytes, parseManifest } from "./manifest.js";

const chunk = { id: "a".repeat(64), bytes: 9, stored: 5, codec: "brotli" } as const;
const manifest = buildManifest("iad", sampleFacts(), { bytes: 9, sha256: "b".repeat(64), chunks: [chunk] });

const PARSERS: readonly Parser[] = [
  {
    name: "manifests",
    samples: [new TextDecoder().decode(manifestBytes(manifest))],
    parse: (_, bytes) => parseManifest("iad", manifest.id, bytes),
  },
];

test.each(PARSERS)("$name: any input is read or refused", FUZZ_TEST, async (parser) => {
  await expect(fuzz(parser, sized(200, 5000))).resolves.toBeUndefined();
});

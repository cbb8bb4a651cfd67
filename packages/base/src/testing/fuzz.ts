/**
 * Feeds a parser damaged versions of valid texts. Every search is seeded, and a failure prints the smallest text that
 * fails.
 */
import * as fc from "fast-check";
import { AppError } from "../app-error.ts";
import { newSeeds } from "./sized.ts";

export interface Parser {
  readonly name: string;
  /** Texts that it accepts. */
  readonly samples: readonly string[];
  /** A parser of bytes takes `bytes`, which need not be UTF-8. */
  readonly parse: (text: string, bytes: Uint8Array) => unknown;
  /** For a parser of another product's protocol, which has errors of its own. */
  readonly refusal?: abstract new (...args: never[]) => Error;
}

/** With this, each parser is searched for so many seconds, however many runs that makes. */
const SECONDS = Number(process.env["PATINA_FUZZ_SECONDS"] ?? 0);
const [SEED = 1] = newSeeds(1);
/** The options for the test of one parser. */
export const FUZZ_TEST = { timeout: (SECONDS + 300) * 1000, tags: ["parser"] };

/** The seed and the length of such a test's search. */
export function searchOf(runs: number): { seed: number; numRuns: number; plugins?: fc.UniversalPlugin[] } {
  if (SECONDS === 0) return { seed: SEED, numRuns: runs };
  return { seed: SEED, numRuns: Number.MAX_SAFE_INTEGER, plugins: [fc.interruptAfterTimeLimit(SECONDS * 1000)] };
}

const TROUBLE = [
  ..."\"'`\\()[]{},;:.=-+*/%$?@# \t\r\n\0\ufeff\ud800ÿ0",
  "1e999",
  "9".repeat(20),
  "__proto__",
  "constructor",
];

/** Rejects if the parser refuses a sample, or throws anything but an `AppError` or its own refusal. */
export async function fuzz({ samples, parse, refusal = AppError }: Parser, runs: number): Promise<void> {
  for (const sample of samples) await parse(sample, new TextEncoder().encode(sample));
  const property = fc.property(damaged(samples), fc.boolean(), async (text, isUtf8) => {
    const bytes = isUtf8 ? new TextEncoder().encode(text) : Uint8Array.from(text, (it) => it.charCodeAt(0));
    try {
      await parse(text, bytes);
    } catch (thrown) {
      if (thrown instanceof AppError ? thrown.code === "internal" : !(thrown instanceof refusal)) throw thrown;
    }
  });
  await fc.assert(property, searchOf(runs));
}

/**
 * A sample in which a few stretches are replaced: by nothing, by noise, or by a piece of a sample, perhaps many times
 * over.
 */
function damaged(samples: readonly string[]): fc.Arbitrary<string> {
  const sample = fc.constantFrom(...samples);
  const piece = fc
    .tuple(sample, fc.nat(), fc.nat(16))
    .map(([text, at, length]) => text.slice(at % text.length).slice(0, length));
  const insert = fc.oneof(
    fc.constant(""),
    piece,
    fc.constantFrom(...TROUBLE),
    fc.string({ unit: "binary", maxLength: 4 }),
  );
  const times = fc.constantFrom(1, 1, 1, 1, 1, 1, 1, 1, 2, 3, 40, 1200);
  const edits = fc.array(fc.tuple(fc.nat(), fc.nat(6), insert, times), { minLength: 1, maxLength: 4 });
  return fc.tuple(sample, edits).map(([start, all]) =>
    all.reduce((text, [place, removed, inserted, count]) => {
      const at = place % (text.length + 1);
      return text.slice(0, at) + inserted.repeat(count) + text.slice(at + removed);
    }, start),
  );
}

/** CSV texts, cut at any position: each record is read on its own, however the others are broken. */
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { type CsvRecord, csvRecords, LINE_BYTES_MAX, RECORD_BYTES_MAX } from "./csv-records.ts";

async function read(text: string | Buffer, cuts: readonly number[] = []): Promise<CsvRecord[]> {
  const bytes = Buffer.from(text as string);
  const places = [0, ...cuts.map((cut) => cut % (bytes.length + 1)).sort((a, b) => a - b), bytes.length];
  const chunks = async function* (): AsyncGenerator<Uint8Array, void, void> {
    for (const [i, end] of places.slice(1).entries()) yield bytes.subarray(places[i], end);
  };
  const pages: (readonly CsvRecord[])[] = [];
  for await (const page of csvRecords(chunks(), { delimiter: ",", isPadded: false })) pages.push(page);
  return pages.flat();
}

const textOf = ({ bytes }: CsvRecord): string => Buffer.from(bytes).toString();
const texts = ({ fields }: CsvRecord): string[] => fields.map(({ text }) => text);

test("reads fields with quotes, delimiters and line ends of any kind", async () => {
  const cuts = fc.array(fc.nat(), { maxLength: 6 });
  const field = fc.string({ unit: fc.constantFrom("a", "ü", ",", '"', "\n", "\r\n", " ", ";"), maxLength: 6 });
  const end = fc.constantFrom("\n", "\r\n", "\r");
  const property = fc.property(fc.array(fc.tuple(field, field, end), { maxLength: 6 }), cuts, async (rows, at) => {
    const quoted = (text: string): string => `"${text.replaceAll('"', '""')}"`;
    const text = rows.map(([a, b, lineEnd]) => `${quoted(a)},${quoted(b)}${lineEnd}`).join("");
    const records = await read(`x,y\n${text}`, at);
    expect(records.slice(1).map(texts)).toEqual(rows.map(([a, b]) => [a, b]));
    expect(records.at(-1)?.line).toBe(1 + (text.match(/\r\n|\r|\n/g)?.length ?? 0));
  });
  await fc.assert(property, { numRuns: 300 });
});

test("a broken record is returned as it was, and takes no other record with it", async () => {
  const broken = fc.constantFrom('1,"open', '1,"open ""', '1,5" pipe', '"1"x,2', '1,"a" ,2');
  const row = fc.oneof(fc.constantFrom("1,2", '1,"2"', "3,ü"), broken);
  const property = fc.property(
    fc.array(row, { maxLength: 12 }),
    fc.array(fc.nat(), { maxLength: 6 }),
    async (rows, cuts) => {
      // The rows have no quoted line ends, so each line is a row.
      const records = (await read(["a,b", ...rows].join("\n"), cuts)).slice(1);
      expect(records.map((it) => [it.line, textOf(it)])).toEqual(rows.map((text, i) => [i + 2, text]));
    },
  );
  await fc.assert(property, { numRuns: 300 });
});

test("a quote that is never closed costs one record, also in a file larger than a record may be", async () => {
  const rest = Array.from({ length: 300_000 }, (_, i) => `${i},y`);
  const records = await read(["a,b", '0,"x', ...rest].join("\n"), [100_000, 900_000, 1_300_000]);
  expect(records.length).toBe(rest.length + 2);
  expect(records.filter(({ problem }) => problem !== undefined)).toMatchObject([
    { line: 2, problem: expect.stringContaining("is a quote not closed?") },
  ]);
});

test("a long line is returned with its problem, and one that no table has ends the reading", async () => {
  const records = await read(`a\n${"x".repeat(RECORD_BYTES_MAX + 1)}\ny`, [1 << 20]);
  expect(records.map(({ line, problem }) => [line, problem !== undefined])).toEqual([
    [1, false],
    [2, true],
    [3, false],
  ]);
  const endless = Buffer.alloc(LINE_BYTES_MAX + 10, "x");
  await expect(read(endless, [LINE_BYTES_MAX + 1])).rejects.toMatchObject({
    code: "row-too-large",
    details: { line: 1 },
  });
});

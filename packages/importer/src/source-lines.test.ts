/** The same rows as people, spreadsheets and other tools write them. Each file is also read in pieces of a few bytes. */
import { Readable } from "node:stream";
import { parseExactly } from "@patina/api";
import { asAppError, must } from "@patina/base";
import { parseSchema } from "@patina/database";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { jsonObjects } from "./json-objects.ts";
import { type ReadFlags, withFile } from "./source.ts";
import { sourceLines } from "./source-lines.ts";

const { tables } = parseSchema(`CREATE TABLE machines (
  id TEXT NOT NULL PRIMARY KEY, app TEXT, state TEXT, address TEXT, memory_mb INTEGER, price REAL)`);

function inPieces(text: string | Buffer, size: number): Readable {
  const bytes = Buffer.from(text as string);
  return Readable.from(
    Array.from({ length: Math.ceil(bytes.length / size) }, (_, i) => bytes.subarray(i * size, (i + 1) * size)),
  );
}

/** Rows as objects, and problems as their messages. */
async function read(text: string | Buffer, flags: ReadFlags = {}): Promise<unknown[]> {
  const options = { ...flags, onHeader: () => undefined, onNote: () => undefined };
  const found: unknown[] = [];
  try {
    for await (const lines of sourceLines(inPieces(text, 7), must(tables[0], "a table"), options)) {
      for (const { bytes, problem } of lines) {
        if (problem !== undefined) found.push(withFile("f", problem).message);
        else if (bytes.length > 0) found.push(parseExactly(Buffer.from(bytes).toString()));
      }
    }
  } catch (thrown) {
    found.push(withFile("f", asAppError(thrown)).message);
  }
  return found;
}

const ROWS = [
  { id: "007", app: "Zürich", memory_mb: 2048 },
  { id: "b", app: "x", memory_mb: null },
];
const CSV = "id,app,memory_mb\n007,Zürich,2048\nb,x,\n";
const NDJSON = ROWS.map((row) => `${JSON.stringify(row)}\n`).join("");

test.each([
  ...[",", ";", "\t", "|", ", ", " | "].map((it) => [`the separator ${JSON.stringify(it)}`, CSV.replaceAll(",", it)]),
  ["Excel's line for the separator", `sep=:\n${CSV.replaceAll(",", ":")}`],
  ["titles and comments", `Machines; all,,\n\nApp,shop\n# a, b, c\n${CSV}# end\n`],
  ["empty columns and rows", `${CSV.replace(/^.+$/gm, ",$&,,")},,,,,\n   \n`],
  ["quotes after spaces", '"id", "app", "memory_mb"\n"007", "Zürich" , "2048"\nb, x, ""'],
  ["other spellings of the names", CSV.replace("id,app,memory_mb", "ID,App,Memory MB")],
  ["two files that were joined", CSV.replace("b,x", "\uFEFFid,app,memory_mb\nb,x")],
  ["NDJSON", `\n${NDJSON.replaceAll("memory_mb", "memoryMb")}\n`],
  ["a list in one line", JSON.stringify(ROWS)],
  ["an indented list", JSON.stringify(ROWS, undefined, 2)],
  ["indented objects", ROWS.map((row) => JSON.stringify(row, undefined, 2)).join("\n")],
  ["a list in an object", JSON.stringify({ kind: "List", items: ROWS, metadata: { a: [] } })],
])("reads %s in every encoding and with every line end", async (_, text = "") => {
  for (const saved of ["\n", "\r\n", "\r"].map((end) => text.replaceAll("\n", end))) {
    const encoded = [
      saved,
      `\uFEFF${saved}`,
      Buffer.from(`\uFEFF${saved}`, "utf16le"),
      Buffer.from(saved, "utf16le").swap16(),
    ];
    for (const bytes of encoded) expect(await read(bytes)).toEqual(ROWS);
  }
});

test.each<[string | Buffer, ReadFlags, object]>([
  ["id;price\na;1.234,5", {}, { price: 1234.5 }],
  ["id;price\na;1.234", { decimal: "comma" }, { price: 1234 }],
  ["id;price\na;1.234", { decimal: "point" }, { price: 1.234 }],
  ['id,price\na,"−1,234.50"', { decimal: "point" }, { price: -1234.5 }],
  ['id,app,state\na,NA,"NA"', { null: ["NA"] }, { app: null, state: "NA" }],
  ['"id","app","price"\n"a","","NA"', { null: ["", "NA"] }, { app: null, price: null }],
  ["id,app\na, x ", {}, { app: " x " }],
  [",Host,other\n0,a,b", { map: ["id=host"], ignoreUnknown: true }, {}],
  ['{"a":{"b.c":["a"]},"memory_mb":9007199254740993}', { map: ["id=a.b.c.0"] }, { memory_mb: 9007199254740993n }],
  ['{"id":"a","items":[{"id":"b"}]}', { ignoreUnknown: true }, {}],
  [Buffer.from("id,app\na,\xfc", "latin1"), { encoding: "latin1" }, { app: "ü" }],
])("reads %j with %j", async (text, flags, values) => {
  expect(await read(text, flags)).toEqual([{ id: "a", ...values }]);
});

test.each([
  [" \n", "the file is empty"],
  ["id;price\na;1.234", 'line 2: price is "1.234", which may have decimals or thousands (column 3)'],
  ['id,price,app\nä,x,"a\nb"', 'line 2: price is "x", not a number (column 3)'],
  ['id,app\na,"x\nb,y', "line 2: the record cannot be read: a quote is not closed (column 3)"],
  [
    "id,app,state\na,Smith, John,",
    "line 2: the record cannot be read: it has 4 fields, and the header has 3 (column 15)",
  ],
  ["a,x\nid,app\nz,y", "line 1: it looks like a row, but the columns are named in line 2"],
  ["id,\na,x", 'line 2: "x" is in a column without a name (column 3)'],
  ["id,price\na,0.1\nb,0.2\nTotal,0.3", "line 4: it holds the totals of the rows above (column 1)"],
  ["id,app\n,x", "line 2: the key id is empty (column 1)"],
  ["id,\u001b[31m\n", String.raw`line 1: table machines has no column named \x1b[31m (column 4)`],
  ['{"id":"a","id":"b"}', 'line 1: it is not JSON: "id" is named twice (column 11)'],
  ['[\n {"id": "a",\n  "app" "x"}]', "line 3: it is not JSON: colon expected (column 9)"],
  ['[{"id":"a"},\n {"id"', "line 2: the file ends inside this object (column 2)"],
  ['[{"id":"a"}', "line 1: the file ends inside its list (column 11)"],
  ['[["a"]]', "line 1: a JSON object must begin here (column 2)"],
])("refuses %j with its place", async (text, message) => {
  expect(await read(text)).toContain(`f: ${message}`);
});

test("pods become machines, and only a ready one counts as started", async () => {
  const items = ["True", "False"].map((status) => ({
    apiVersion: "v1",
    kind: "Pod",
    metadata: { name: "web-1", uid: status, labels: { "app.kubernetes.io/name": "web" } },
    spec: { containers: [{ ports: [{ containerPort: 80 }] }] },
    status: { phase: "Running", podIP: "fd00::7", conditions: [{ type: "Ready", status }] },
  }));
  expect(await read(JSON.stringify({ apiVersion: "v1", items, kind: "List" }, undefined, 4))).toEqual([
    { id: "True", app: "web", state: "started", address: "[fd00::7]:80" },
    { id: "False", app: "web", state: "created", address: "[fd00::7]:80" },
  ]);
});

test("containers of Docker and Podman become machines", async () => {
  const docker = {
    ID: "5e1234567890",
    Image: "nginx",
    Names: "shop-web-1",
    Labels: "a=b,com.docker.compose.service=web",
    State: "running",
  };
  const podman = { Id: "001234567890", Image: "redis", Names: ["cache"], Labels: null, State: "exited" };
  expect(await read(JSON.stringify(docker))).toEqual([{ id: docker.ID, app: "web", state: "started" }]);
  expect(await read(JSON.stringify([podman]))).toEqual([{ id: podman.Id, app: "cache", state: "stopped" }]);
});

test("any objects are cut out of their document, wherever its pieces end", async () => {
  const objects = fc.array(fc.dictionary(fc.string(), fc.jsonValue({ stringUnit: "grapheme" })), { maxLength: 4 });
  await fc.assert(
    fc.property(objects, fc.integer({ min: 1, max: 50 }), async (items, size) => {
      const found: string[] = [];
      const pieces = inPieces(JSON.stringify({ before: items, items, after: items }), size);
      for await (const page of jsonObjects(pieces, (name) => name === "items"))
        found.push(...page.map(({ bytes }) => String(bytes)));
      expect(found).toEqual(items.map((item) => JSON.stringify(item)));
    }),
    { numRuns: 50 },
  );
});

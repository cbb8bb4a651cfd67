/** Integers beyond 2^53 in every kind of request. */
import type { Write, WriteOutcome } from "@patina/base";
import * as fc from "fast-check";
import { Hono } from "hono";
import { expect, test } from "vitest";
import { defaultBulkLimits } from "./bulk-limits.ts";
import { LongNumber, parseExactly, parseKeepingReals, parseStatementsExactly, stringifyExactly } from "./exact-json.ts";
import { addObjectRoutes } from "../routes/object-routes.ts";
import { problemResponse } from "../problem.ts";
import { parseStatement } from "./statement.ts";

test.each([
  ["9007199254740991", 9007199254740991],
  ["9007199254740993", 9007199254740993n],
  ["-9223372036854775808", -9223372036854775808n],
  ["9223372036854775808", new LongNumber("9223372036854775808")],
  ["1000000000000000000.5", new LongNumber("1000000000000000000.5")],
  ["[1e999, -1E-999]", [new LongNumber("1e999"), new LongNumber("-1E-999")]],
  ["9007199254740993.0", 9007199254740993n],
  ["[0.30000000000000004, 0.10000000000000001, 1e300]", [0.1 + 0.2, 0.1, 1e300]],
  ["1000000000000000000e2", 1e20],
  ['"9007199254740993"', "9007199254740993"],
  [String.raw`["\\", 9007199254740993, "\":9007199254740993,"]`, ["\\", 9007199254740993n, '":9007199254740993,']],
  ['{"a":[{"b" : 9007199254740993 }],"c":9007199254740995}', { a: [{ b: 9007199254740993n }], c: 9007199254740995n }],
  [String.raw`["\udbff12",9007199254740993]`, ["\udbff12", 9007199254740993n]],
  ['{"a":9007199254740993,"a":"1","b":"1","b":9007199254740993}', { a: "1", b: 9007199254740993n }],
])("%s is read as it is", (text, value) => {
  expect(parseExactly(text)).toEqual(value);
});

test.each([
  "{9007199254740993:1}",
  "[09007199254740993]",
  "[9007199254740993",
  '["9007199254740993]',
  "+9007199254740993",
])("%s is no JSON", (text) => {
  expect(() => parseExactly(text)).toThrow(SyntaxError);
});

test("a string is written as a string, whatever it begins with", () => {
  expect(stringifyExactly(["\udbff12", 9007199254740993n])).toBe(String.raw`["\udbff12",9007199254740993]`);
});

test("each number gets the text that JSON.parse shows to a reviver", async () => {
  const number = fc.stringMatching(/^-?(0|[1-9]\d{0,20})(\.\d{1,20})?([eE][+-]?\d{1,3})?$/);
  const piece = fc.oneof(number, fc.constantFrom("\udbff", "\\", '"', ",", "]", "__proto__"));
  const string = fc.array(piece, { maxLength: 2 }).map((pieces) => JSON.stringify(pieces.join("")));
  const { json } = fc.letrec<{ json: string }>((tie) => ({
    json: fc.oneof(
      { depthSize: "small" },
      number,
      string,
      fc.array(tie("json")).map((items) => `[${items.join()}]`),
      fc.array(fc.tuple(string, tie("json"))).map((pairs) => `{${pairs.map((pair) => pair.join(":")).join()}}`),
    ),
  }));
  const isSame = fc.property(json, (text) => {
    for (const parse of [parseExactly, parseStatementsExactly, parseKeepingReals]) {
      const eachAlone = (_: string, it: unknown, { source = "" }: { source?: string } = {}): unknown =>
        typeof it === "number" ? (parse(`[${source}]`) as unknown[])[0] : it;
      expect(parse(`[${text}]`)).toEqual(JSON.parse(`[${text}]`, eachAlone));
    }
  });
  await fc.assert(isSame, { numRuns: 500 });
});

test("every written value is read back", async () => {
  const rounded = fc.bigInt({ min: 2n ** 53n, max: 2n ** 63n - 1n });
  const { value } = fc.letrec((tie) => ({
    value: fc.oneof({ depthSize: "small" }, fc.string(), rounded, fc.integer(), tie("list"), tie("object")),
    list: fc.array(tie("value")),
    object: fc.dictionary(fc.string(), tie("value"), { noNullPrototype: true }),
  }));
  const isSame = fc.property(value, (it) => {
    expect(parseExactly(stringifyExactly(it))).toEqual(it);
  });
  await fc.assert(isSame);
});

test("in parameters of statements, and in JSON that is stored as text", () => {
  const body = parseExactly('["SELECT ?, ?", [9007199254740993, {"n": 9007199254740993}]]');
  expect(parseStatement(body, 10).params).toEqual([9007199254740993n, '{"n":9007199254740993}']);
});

test("a whole number that is written as a real stays one, except inside a list or an object", () => {
  const body = parseStatementsExactly('["", [2.0, 2, 1e3, 2.5, [1.0, 2], {"n": 2.0}, 9007199254740993.0]]');
  expect(parseStatement(body, 10).params).toEqual([
    2,
    2n,
    1000,
    2.5,
    Uint8Array.of(1, 2),
    '{"n":2}',
    9007199254740993n,
  ]);
});

test("parameters whose names differ only in their prefix are refused", () => {
  expect(() => parseStatement(["SELECT :a, @a", { ":a": 1, "@a": 2 }], 10)).toThrow('two parameters are called "a"');
});

test("a number that would be rounded keeps its digits within JSON, and is refused as a parameter", () => {
  const params = (json: string): unknown => parseStatement(parseExactly(`["SELECT ?", [${json}]]`), 1).params;
  expect(params('{"n":1e999}')).toEqual(['{"n":1e999}']);
  expect(() => params("18446744073709551615")).toThrow("without rounding");
  expect(() => params("[".repeat(100_000) + "]".repeat(100_000))).toThrow("nested more than 1000 levels");
});

test("in objects, alone and in a stream; both refuse invalid text", async () => {
  const ids: unknown[] = [];
  const app = new Hono();
  app.onError((thrown) => problemResponse(thrown));
  const write = async (given: Write): Promise<WriteOutcome> => {
    ids.push(...(given.kind === "rows" ? given.rows.map(({ values }) => values["id"]) : []));
    return { ok: true, rowsAffected: [1], change: undefined, rows: [] };
  };
  addObjectRoutes(app, { origin: "o", object: () => undefined, write }, defaultBulkLimits);
  const put = async (body: string | Uint8Array<ArrayBuffer>, type: string): Promise<number> => {
    const headers = { "content-type": type };
    return (await app.request("/v1/tables/t/rows", { method: "PUT", headers, body })).status;
  };
  for (const type of ["application/json", "application/x-ndjson"]) {
    expect(await put('{"id":9007199254740993}', type)).toBe(200);
    expect(await put(Uint8Array.from(Buffer.from('{"id":"caf\xe9"}', "latin1")), type)).toBe(400);
  }
  expect(ids).toEqual([9007199254740993n, 9007199254740993n]);
});

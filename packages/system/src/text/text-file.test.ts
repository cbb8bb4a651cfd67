/** Text as editors, shells and openssl save it. */
import { createPrivateKey, generateKeyPairSync } from "node:crypto";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { gzipSync } from "node:zlib";
import { AppError, messageOf } from "@patina/base";
import { expect, onTestFinished, test } from "vitest";
import { parseJsonText } from "./json-file.ts";
import { decodePem } from "./pem.ts";
import { readSqlFiles } from "./sql-files.ts";
import { decodeText } from "./text-file.ts";
import { openText } from "./text-stream.ts";

const code = "config-invalid";
const TEXT = 'worker = "Zürich 東京 😀"\nport = 1\n'.repeat(3);

function encodings(text: string): Buffer[] {
  return [text, `\uFEFF${text}`].flatMap((it) => [
    Buffer.from(it),
    Buffer.from(it, "utf16le"),
    Buffer.from(it, "utf16le").swap16(),
  ]);
}

async function streamed(bytes: Buffer, encoding?: string): Promise<string> {
  const { chunks } = await openText(Readable.from([...bytes].map((byte) => Buffer.of(byte))), encoding);
  return String(await buffer(Readable.from(chunks)));
}

test("UTF-8 and UTF-16 are read with and without a mark, whole and byte by byte", async () => {
  for (const bytes of encodings(TEXT))
    expect([decodeText(bytes, "f", { code }), await streamed(bytes)]).toEqual([TEXT, TEXT]);
  expect(decodeText(Buffer.from("a\rb\r"), "f", { code })).toBe("a\nb\n");
});

test("a stream takes a named encoding, and refuses half a character", async () => {
  expect(await streamed(Buffer.of(0x80, 0xfc), "windows-1252")).toBe("€ü");
  await expect(streamed(Buffer.from(TEXT, "utf16le").subarray(0, -1))).rejects.toThrow("is not UTF-16LE");
});

test.each([
  ["toml", "a = 1 # Müller's", 'b = "# ü"'],
  ["sql", "/* ü */ -- Müller's", "b, '-- ü'"],
] as const)("Latin-1 in %s is refused with its place, except in comments", (comments, harmless, value) => {
  const read = (text: string): string => decodeText(Buffer.from(text, "latin1"), "f", { code, comments });
  expect(read(harmless)).toHaveLength(harmless.length);
  expect(() => read(`${harmless}\n${value}`)).toThrow("f:2:8: the text is not UTF-8");
});

test("a file that is no text is named for what it is", () => {
  expect(() => decodeText(gzipSync(TEXT), "f", { code })).toThrow("f: the file is compressed with gzip");
});

test.each([
  ['{\n "a": [1,]}', "f:2:10: it is not JSON: value expected"],
  ['{"a": 1, "a": 2}', 'f:1:10: it is not JSON: "a" is named twice'],
  ['{"key": secret}', "f:1:9: it is not JSON: invalid symbol"],
  ["", "f:1:1: it is not JSON: value expected"],
])("the JSON %j is refused with its place", (text, message) => {
  expect(() => parseJsonText(text, "f", code)).toThrow(message);
});

test("a pasted key is read, and other forms are named", () => {
  const { privateKey: key } = generateKeyPairSync("ec", { namedCurve: "P-256" });
  for (const type of ["pkcs8", "sec1"] as const) {
    const pasted = String(key.export({ type, format: "pem" })).replaceAll("\n", " \r\n\r\n  ");
    for (const bytes of encodings(pasted)) expect(createPrivateKey(decodePem(bytes, "f")).equals(key)).toBe(true);
    const locked = key.export({ type, format: "pem", cipher: "aes-128-cbc", passphrase: "secret" });
    expect(() => decodePem(Buffer.from(locked), "f")).toThrow("the key has a passphrase");
    expect(() => decodePem(key.export({ type, format: "der" }), "f")).toThrow("DER");
  }
});

test("a line of a joined schema is found in its file", () => {
  const dir = mkdtempSync(join(tmpdir(), "patina-sql-"));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  for (const name of ["b.sql", "a.sql", "notes.txt"]) writeFileSync(join(dir, name), `--\n${name}\n`);
  const { sql, locate } = readSqlFiles([dir], { code });
  expect(sql).toBe("--\na.sql\n\n--\nb.sql\n");
  const error = new AppError(code, "line 5: wrong", { details: { line: 5, column: 2 } });
  expect(messageOf(locate(error))).toBe(`${dir}/b.sql:2:2: wrong`);
});

test("a schema's limit applies to the text of all its files, and an endless file is not read to its end", () => {
  const dir = mkdtempSync(join(tmpdir(), "patina-sql-"));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const sql = "-".repeat(100);
  writeFileSync(join(dir, "a.sql"), `\uFEFF${sql}`, "utf16le");
  expect(readSqlFiles([dir], { code }, 100).sql).toBe(sql);
  writeFileSync(join(dir, "b.sql"), ";");
  expect(() => readSqlFiles([dir], { code }, 100)).toThrow("b.sql makes the schema larger than the limit of 100");
  expect(() => readSqlFiles(["/dev/zero"], { code }, 100)).toThrow("larger than the limit");
});

/** The authorities of the regions are read file by file, so that an invalid file does not affect the others. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import * as fc from "fast-check";
import { afterEach, beforeEach, expect, test } from "vitest";
import { Issuer } from "../testing/issuer.ts";
import { readAuthorities } from "./authorities.ts";

const issuer = new Issuer(1_800_000_000_000);
const [iad, fra, next] = [await issuer.authority("iad"), await issuer.authority("fra"), await issuer.authority("fra")];
const member = await issuer.pair(iad, { node: "0a".repeat(16) });

let dir: string;
const put = (region: string, text: string): void => writeFileSync(join(dir, `${region}.crt`), text);
const regions = (read: { readonly authorities: ReadonlyMap<string, unknown> }): string[] => [
  ...read.authorities.keys(),
];

beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), "patina-authorities-"));
  put("iad", iad.certificate);
  put("fra", fra.certificate + next.certificate);
});
afterEach(() => rmSync(dir, { recursive: true }));

test("a region has the authorities in its file, and none without a file", async () => {
  const read = await readAuthorities(dir);
  expect([regions(read), read.problems.size]).toEqual([["fra", "iad"], 0]);
  expect(read.authorities.get("fra")).toHaveLength(2);
  rmSync(join(dir, "iad.crt"));
  expect(regions(await readAuthorities(dir, read.authorities))).toEqual(["fra"]);
});

const BAD: readonly [what: string, text: string, problem: string][] = [
  ["is empty", "", "contains no complete certificate"],
  ["is cut off", iad.certificate.slice(0, 200), "contains no complete certificate"],
  ["is cut off in its second certificate", iad.certificate.repeat(2).slice(0, -100), "is it being copied?"],
  ["is damaged", iad.certificate.replace(/MI.{30}/, "MI"), "iad.crt: "],
  ["has a member's certificate", iad.certificate + member.certificate, "a certificate that is not a CA"],
  ["has another cluster's authority", fra.certificate, "the CA of fra, not of iad"],
];

test.each(BAD)(
  "a file that %s changes nothing for its region, and the others are updated",
  async (_what, text, problem) => {
    const before = (await readAuthorities(dir)).authorities;
    put("iad", text);
    put("syd", (await issuer.authority("syd")).certificate);
    rmSync(join(dir, "fra.crt"));
    const read = await readAuthorities(dir, before);
    expect(regions(read)).toEqual(["iad", "syd"]);
    expect(read.authorities.get("iad")).toBe(before.get("iad"));
    expect([...read.problems]).toEqual([["iad", expect.stringContaining(problem)]]);
    // At the first reading there is nothing to keep, and only this region has no authority.
    const first = await readAuthorities(dir);
    expect([regions(first), [...first.problems.keys()]]).toEqual([["syd"], ["iad"]]);
  },
);

test("files beyond the limit are reported, and all others are read", async () => {
  for (let i = 0; i < 999; i++) put(`x-${String(i).padStart(3, "0")}`, "");
  const { authorities, problems } = await readAuthorities(dir);
  expect([[...authorities.keys()], problems.size]).toEqual([["fra", "iad"], 999]);
  expect(problems.get("x-998")).toContain("more than 1000 files");
  expect(problems.get("x-997")).toContain("no complete certificate");
});

test("random files affect only their own regions", async () => {
  const good = [
    ["ams", await issuer.authority("ams")],
    ["syd", await issuer.authority("syd")],
  ] as const;
  const name = fc.stringMatching(/^[a-z][a-z0-9 ._-]{0,12}$/).filter((it) => !["ams", "syd"].includes(it));
  const content = fc.oneof(
    fc.string(),
    fc.nat(iad.certificate.length - 2).map((end) => iad.certificate.slice(0, end)),
    fc.nat(iad.certificate.length - 40).map((at) => iad.certificate.slice(0, at) + iad.certificate.slice(at + 30)),
  );
  const property = fc.property(fc.dictionary(name, content, { maxKeys: 8 }), async (files) => {
    const home = mkdtempSync(join(dir, "random-"));
    for (const [region, text] of Object.entries(files)) writeFileSync(join(home, `${region}.crt`), text);
    for (const [region, { certificate }] of good) writeFileSync(join(home, `${region}.crt`), certificate);
    const read = await readAuthorities(home);
    expect(regions(read)).toEqual(["ams", "syd"]);
    expect([...read.problems.keys()].toSorted()).toEqual(Object.keys(files).toSorted());
  });
  await fc.assert(property, { numRuns: 50 });
});

test("an unreadable directory is named", async () => {
  const absent = join(dir, "absent");
  await expect(readAuthorities(absent)).rejects.toMatchObject({
    code: "config-invalid",
    message: expect.stringContaining(absent),
    hint: expect.stringContaining("ca.crt"),
  });
});

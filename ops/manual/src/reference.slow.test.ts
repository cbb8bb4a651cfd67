/** The committed reference pages say what the code says, and leave nothing out. */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { needsLinux } from "@patina/base/testing";
import { API } from "@patina/contract";
import { librariesHash } from "@patina/proofs";
import { CHECKOUT } from "@patina/testkit";
import { beforeAll, expect, test } from "vitest";
import { REFERENCE, referencePages } from "./pages.ts";

/** The pages come from agents of the test kit. */
const LINUX = needsLinux("loopback addresses beside 127.0.0.1");

let pages: Record<string, string>;

beforeAll(async () => {
  pages = await referencePages();
});

test("the committed pages are current", LINUX, () => {
  for (const [name, text] of Object.entries(pages))
    expect.soft(readFileSync(join(REFERENCE, name), "utf8"), `${name} differs: run \`npm run reference\``).toBe(text);
});

test("the page of evidence counts the results for today's libraries", () => {
  const [hash] = /(?<=whose hash is `)\w+/.exec(readFileSync(join(REFERENCE, "evidence.md"), "utf8")) ?? [];
  expect(hash, "package-lock.json has other libraries: run `npm run reference`").toBe(librariesHash(CHECKOUT));
});

test("every route of the contract is listed", LINUX, () => {
  expect(Object.values(API).filter(({ at }) => !pages["routes.md"]?.includes(`### \`${at}\``))).toEqual([]);
});

// An agent with other settings might have metrics that the asked agents lack.
test("every metric in the source is listed", LINUX, () => {
  const named = ["packages/telemetry/src", "packages/features/src"]
    .flatMap((dir) => readdirSync(join(CHECKOUT, dir), { recursive: true }).map((file) => join(dir, String(file))))
    .filter((path) => /(metrics|gauges|feature)\.ts$/.test(path))
    .flatMap((path) => readFileSync(join(CHECKOUT, path), "utf8").match(/(?<=")patina_\w+(?=")/g) ?? []);
  const listed = pages["metrics.md"]?.match(/(?<=^\| `)\w+/gm);
  expect(listed).toEqual([...new Set(named)].toSorted());
});

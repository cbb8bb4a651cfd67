/** The committed reference pages say what the code says, and leave nothing out. */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { needsLinux } from "@patina/base/testing";
import { API } from "@patina/contract";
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

/** A new user's way to a fleet on real hosts, and the runbooks that such a fleet needs. */
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { needs, skipBecause } from "@patina/base/testing";
import { CHECKOUT, runCommand, whyNoSandbox } from "@patina/testkit";
import { expect, test } from "vitest";
import { RUNBOOKS } from "./list.js";

const MAIN = fileURLToPath(new URL("../../dist/main.js", import.meta.url));

const programs = needs("haproxy", "curl");
const options = programs.skip ? programs : { ...skipBecause(whyNoSandbox()), tags: programs.tags };

test("the first steps work as printed", options, async () => {
  const { status, stdout, stderr } = await runCommand(process.execPath, [MAIN, "first-steps"]);
  expect([status, stdout + stderr]).toEqual([0, expect.stringContaining("ok: the first steps work as printed")]);
});

test("a scenario follows every runbook", () => {
  const followed = RUNBOOKS.map(({ name }) => `${name}.md`);
  expect(followed.toSorted()).toEqual(readdirSync(join(CHECKOUT, "ops/runbooks")).toSorted());
});

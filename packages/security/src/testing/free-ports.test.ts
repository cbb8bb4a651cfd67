/** Free ports for tests that run at the same time, in one process or in several. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { join } from "node:path";
import { expect, test } from "vitest";
import { freePorts } from "./free-ports.ts";

test("neighbouring ports are given out once, however many callers ask at the same time", async () => {
  const firsts = await Promise.all([1, 40, 40, 40, 250, 1].map(freePorts));
  const sizes = [1, 40, 40, 40, 250, 1];
  const ports = firsts.flatMap((first, i) => Array.from({ length: sizes[i] ?? 0 }, (_, each) => first + each));
  expect(new Set(ports).size).toBe(372);
  expect(Math.max(...ports)).toBeLessThan(32_768);
});

test("processes that ask at the same time get different ports", async () => {
  // All processes begin at the same block, as some process ids would make them.
  const script = `
    Object.defineProperty(process, "pid", { value: 7 });
    const { freePorts } = await import(${JSON.stringify(join(import.meta.dirname, "./free-ports.ts"))});
    console.log(await freePorts());
    process.stdin.resume();`;
  // The processes end only after all of them have answered.
  const asking = Array.from({ length: 4 }, () => spawn(process.execPath, ["--input-type=module", "--eval", script]));
  const told = await Promise.all(asking.map(async ({ stdout }) => String((await once(stdout, "data"))[0])));
  for (const { stdin } of asking) stdin.end();
  await Promise.all(asking.map(async (child) => once(child, "exit")));
  expect(new Set(told).size).toBe(4);
});

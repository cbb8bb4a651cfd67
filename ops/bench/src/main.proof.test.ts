/** Runs the program like a user, and checks its output and its refusals. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { text } from "node:stream/consumers";
import { fileURLToPath } from "node:url";
import { needsRealNetwork } from "@patina/testkit";
import { expect, test } from "vitest";

const MAIN = fileURLToPath(new URL("./main.ts", import.meta.url));

type Printed = Record<string, unknown> & {
  name: string;
  value: number | null;
  goal: string | null;
  ok: boolean | null;
};

async function bench(...args: string[]): Promise<{ code: number; out: string; err: string }> {
  const child = spawn(process.execPath, [MAIN, ...args], { stdio: ["ignore", "pipe", "pipe"] });
  const [[code], out, err] = await Promise.all([
    once(child, "close") as Promise<[number]>,
    text(child.stdout),
    text(child.stderr),
  ]);
  return { code, out, err };
}

function figuresIn(out: string): Printed[] {
  return out
    .trimEnd()
    .split("\n")
    .map((line) => JSON.parse(line) as Printed);
}

test("every line of JSON is a figure, and says whether a goal was reached", async () => {
  const { code, out, err } = await bench("store", "--quick", "-o", "json");
  expect({ code, err }).toEqual({ code: 0, err: "" });
  const figures = figuresIn(out);
  for (const figure of figures) {
    expect(Object.keys(figure)).toEqual(["suite", "name", "value", "unit", "versus", "ratio", "goal", "ok"]);
    expect(figure).toMatchObject({ suite: "store", name: expect.any(String), unit: expect.any(String) });
    if (figure["value"] === null) expect(figure["name"]).toMatch(/: absent$/);
    else expect(figure["value"]).toBeGreaterThanOrEqual(0);
    expect(figure["ratio"] === null).toBe(figure["versus"] === null);
    expect(figure["ok"] === null).toBe(figure["goal"] === null);
  }
  const names = figures.map(({ name }) => name);
  const peers = figures.flatMap(({ versus }) => (versus === null ? [] : [versus]));
  expect(names).toEqual(expect.arrayContaining(peers)); // Each peer was measured in the same run.
  const goals = figures.flatMap(({ name, goal }) => (goal === null ? [] : [`${name}: ${goal}`]));
  for (const goal of [
    "objects, 100 a transaction: ratio >= 0.85",
    "remote apply, 100 a transaction: ratio >= 0.85",
    "SQL statements, 100 a transaction: ratio >= 0.6",
    "unchanged objects, 100 a transaction: ratio >= 3",
    "acknowledged writes at FULL, 64 writers: ratio >= 10",
    "metadata, end to start: value <= 1.5",
  ]) {
    expect(goals).toContain(goal);
  }
  // Values that do not depend on the machine must be right on any machine.
  const exact = figures.filter(({ goal }) => goal === "value <= 0");
  expect(exact.map(({ value, ok }) => ({ value, ok }))).toEqual(Array(4).fill({ value: 0, ok: true }));
});

test("failover measures Patina and Consul in the same power cut", needsRealNetwork("consul"), async () => {
  const { code, out, err } = await bench("failover", "--quick", "-o", "json");
  expect(code, err).toBe(0);
  const figures = figuresIn(out);
  for (const { name, value } of figures) expect(value, name).toBeGreaterThan(0);
  const goals = figures.flatMap(({ name, goal }) => (goal === null ? [] : [`${name}: ${goal}`]));
  expect(goals).toEqual([
    ...["DNS", "a watch", "xDS"].map((source) => `3 hosts: ${source} avoids the host: ratio >= 3`),
    ...["DNS", "a watch", "xDS"].map((source) => `3 hosts: ${source}, worst cut: value <= 2`),
  ]);
  expect(figures.at(-1)).toMatchObject({
    name: "3 hosts: failed requests with a watch",
    versus: "3 hosts: failed requests with Consul's blocking query",
  });
});

test("unknown arguments are refused with the usage", async () => {
  for (const args of [["stores"], ["--fast"], ["beside-release", "--beside", "no-commit"], ["store", "-o", "xml"]]) {
    const { code, out, err } = await bench(...args);
    expect({ code, out }).toEqual({ code: 2, out: "" });
    expect(err).toContain("usage: npm run bench");
  }
});

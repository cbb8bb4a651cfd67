/** Mistakes are reported with file, line and key, and environment variables override the file. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { AppError } from "@patina/base";
import { afterAll, describe, expect, onTestFinished, test } from "vitest";
import { z } from "zod";
import { agentConfigSchema } from "./config.ts";
import { loadConfig } from "./config-file.ts";

const dir = mkdtempSync(join(tmpdir(), "patina-config-"));
afterAll(() => rmSync(dir, { recursive: true }));

const GOOD = `node_dir = "/var/lib/patina/node"

[cluster]
name = "iad"

[gossip]
address = "127.0.0.1:7946"
insecure = true

[api]
address = "127.0.0.1:8080"
`;

function load(text: string, env: Record<string, string> = {}): ReturnType<typeof loadConfig<unknown>> {
  const path = join(dir, "agent.toml");
  writeFileSync(path, text);
  return loadConfig<unknown>(path, env, agentConfigSchema);
}

function problemOf(text: string): string {
  try {
    load(text);
  } catch (thrown) {
    if (thrown instanceof AppError && thrown.code === "config-invalid") return thrown.message;
    throw thrown;
  }
  return "accepted";
}

describe("configuration", () => {
  test("a valid file gets the defaults", () => {
    expect(load(GOOD)).toMatchObject({ cluster: { name: "iad" }, gossip: { seeds: [] }, log: { level: "info" } });
  });

  test.each([
    ["a value of the wrong kind", GOOD.replace('"iad"', "7"), "agent.toml:4: cluster.name"],
    ["a name with capitals", GOOD.replace('"iad"', '"IAD"'), "agent.toml:4: cluster.name: must be lower-case"],
    [
      "an address without a port",
      GOOD.replace("127.0.0.1:8080", "localhost"),
      "agent.toml:11: api.address: must be host:port",
    ],
    ["a key that does not exist", GOOD.replace("insecure = true", "insecur = true"), "gossip"],
    ["a key that is missing", GOOD.replace('name = "iad"', ""), "agent.toml:3: cluster.name"],
    ["no TOML at all", "name = [", "agent.toml:1:"],
  ])("%s is named with its file and line", (_what, text, expected) => {
    expect(problemOf(text)).toContain(expected);
  });

  test("all mistakes are reported at once", () => {
    const text = GOOD.replace('"iad"', "7").replace("127.0.0.1:8080", "localhost");
    expect(problemOf(text).split("\n").length).toBe(2);
  });

  test("a missing file is named in the error", () => {
    expect(() => loadConfig(join(dir, "none.toml"), {}, agentConfigSchema)).toThrow(/none\.toml/);
  });

  test.each(["[::]", "[::0]", "[0:0:0:0:0:0:0:0]", "0"])("listening on %s requires an address to advertise", (host) => {
    const everywhere = GOOD.replace("127.0.0.1:7946", "0.0.0.0:7946").replace("127.0.0.1:8080", `${host}:8080`);
    expect(problemOf(everywhere)).toMatch(/gossip\.advertise: must be set[^]*api\.advertise: must be set/);
    const env = { PATINA__GOSSIP__ADVERTISE: "a:1", PATINA__API__ADVERTISE: "http://a:2" };
    expect(load(everywhere, env)).toMatchObject({ gossip: { advertise: "a:1" }, api: { advertise: "http://a:2" } });
  });

  test("an address that has no room in a datagram is refused", () => {
    const of = (advertise: string): string =>
      problemOf(GOOD.replace('127.0.0.1:8080"', `127.0.0.1:8080"\nadvertise = "${advertise}"`));
    for (const url of [`http://a/${"x".repeat(248)}`, "http://bücher.example"])
      expect(of(url)).toMatch(/api\.advertise: must have at most 256/);
  });

  test("variables can set text that looks like a number, and keys below a plain value in the file", () => {
    const env = { PATINA__WORKER: "42", PATINA__LOG__LEVEL: "warn" };
    expect(load(`log = "info"\n${GOOD}`, env)).toMatchObject({ worker: "42", log: { level: "warn" } });
  });

  test("variables override the file with typed values", () => {
    const env = {
      PATINA__GOSSIP__SEEDS: '["127.0.0.1:1"]',
      PATINA__NODE_DIR: "/elsewhere",
      PATINA__QUERY__READERS: "3",
    };
    expect(load(GOOD, env)).toMatchObject({
      node_dir: "/elsewhere",
      gossip: { seeds: ["127.0.0.1:1"] },
      query: { readers: 3 },
    });
  });
});

test("local settings change single keys, yield to the environment, and have their mistakes named in their own file", () => {
  const local = join(dir, "agent.local.toml");
  onTestFinished(() => rmSync(local));
  writeFileSync(local, '[api]\nanonymous = "read"\n[log]\nlevel = "debug"\n');
  expect(load(GOOD, { PATINA__LOG__LEVEL: "warn" })).toMatchObject({
    api: { address: "127.0.0.1:8080", anonymous: "read" },
    log: { level: "warn" },
  });
  writeFileSync(local, '\n[api]\nanonymous = "all"\n');
  expect(() => load(GOOD)).toThrow(`${local}:3: api.anonymous`);
  writeFileSync(local, '[api]\nanonymous = "read"\n');
  expect(() => load(`${GOOD}typo = 1\n`)).toThrow(/agent\.toml.*typo/);
});

test.each(["a(", "a.c"])("the key %s is not read as a pattern when its line is looked up", (key) => {
  const path = join(dir, "labels.toml");
  writeFileSync(path, `[labels]\nabc = "text"\n"${key}" = 1\n`);
  const schema = z.object({ labels: z.record(z.string(), z.string()) });
  expect(() => loadConfig(path, {}, schema)).toThrow(`${path}:3: labels.${key}: `);
});

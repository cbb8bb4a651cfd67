/** `patina check` names the cause of broken configurations, beside agents that run. */
import { copyFileSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { issueMember, memberPathsIn, openAuthorityDir } from "@patina/provisioning";
import { type Fleet, runPatina, until } from "@patina/testkit";
import { parse, stringify } from "smol-toml";
import { afterAll, beforeAll, expect, test } from "vitest";
import { startQuietFleet } from "../testing/fleets.ts";

let fleet: Fleet;
let home: string;

interface Report {
  readonly ok: boolean;
  readonly findings: readonly { readonly level: string; readonly what: string; readonly text: string }[];
}

type Config = Record<string, unknown> & Record<"cluster" | "gossip" | "api" | "checkpoint", Record<string, unknown>>;

beforeAll(async () => {
  fleet = await startQuietFleet({ global: 1, iad: 2 }, {}, { spawnSetup: true });
  home = mkdtempSync(join(tmpdir(), "patina-check-"));
  await fleet.client("iad-1").transact([["INSERT INTO machines (id, app, worker) VALUES ('m', 'a', 'iad-1')"]]);
  await fleet.client("iad-1").request("/v1/checkpoints", { method: "POST" });
  await until("a peer knows the checkpoint", async () => {
    return (await fleet.client("iad-2").request<{ notes: unknown[] }>("/v1/checkpoint-notes")).notes.length > 0;
  });
});

afterAll(async () => {
  rmSync(home, { recursive: true });
  await fleet.stop();
});

/** Checks the configuration of a new member with one change. */
async function check(
  change: (config: Config) => void | Promise<void>,
): Promise<{ status: number; problems: string[] }> {
  const dir = mkdtempSync(join(home, "agent-"));
  const tlsDir = join(dir, "tls");
  await issueMember(tlsDir, await openAuthorityDir(fleet.authority("iad")), {
    role: "regional",
    days: 1,
    hosts: [fleet.host("iad-2").address],
  });
  const { keyring, ...tls } = memberPathsIn(tlsDir);
  const config = parse(readFileSync(fleet.host("iad-2").config, "utf8")) as Config;
  Object.assign(config, { node_dir: join(dir, "node"), worker: "iad-9" });
  Object.assign(config.gossip, { keyring, tls });
  await change(config);
  const file = join(dir, "agent.toml");
  writeFileSync(file, stringify(config));
  const { status, stdout, stderr } = await runPatina(["config", "check", file, "-o", "json"], fleet.host("iad-2").env);
  expect(stderr).toBe("");
  const { findings } = JSON.parse(stdout) as Report;
  return {
    status,
    problems: findings.flatMap(({ level, what, text }) => (level === "problem" ? [`${what}: ${text}`] : [])),
  };
}

test("a good configuration has no problems, and a missing file is one", async () => {
  expect(await check(() => undefined)).toEqual({ status: 0, problems: [] });
  expect((await runPatina(["config", "check", join(home, "none.toml")])).status).toBe(78);
});

const BROKEN: readonly (readonly [string, (config: Config) => void | Promise<void>, RegExp])[] = [
  ["a misspelt key", (config) => void (config.gossip["sseds"] = []), /configuration: .*sseds/],
  ["a name with capitals", (config) => void (config.cluster["name"] = "IAD"), /configuration: .*cluster\.name/],
  [
    "an invalid schema",
    (config) => {
      writeFileSync(join(home, "bad.sql"), "CREATE TABLE machines (id TEXT PRIMARY KEY,");
      config["schema"] = { paths: [join(home, "bad.sql")] };
    },
    /schema: /,
  ],
  [
    "a certificate of another cluster",
    async (config) => {
      const dir = mkdtempSync(join(home, "foreign-"));
      await issueMember(dir, await openAuthorityDir(fleet.authority("global")), {
        role: "regional",
        days: 1,
      });
      const { keyring, ...tls } = memberPathsIn(dir);
      Object.assign(config.gossip, { keyring, tls });
    },
    /certificate: .*is for a regional member of global/,
  ],
  [
    "an expired certificate",
    async (config) => {
      const dir = mkdtempSync(join(home, "expired-"));
      await issueMember(dir, await openAuthorityDir(fleet.authority("iad")), {
        role: "regional",
        days: -1,
      });
      const { keyring, ...tls } = memberPathsIn(dir);
      Object.assign(config.gossip, { keyring, tls });
    },
    /certificate: it expired at/,
  ],
  [
    "a certificate without the advertised name",
    (config) => void (config.api["advertise"] = "https://worker-9.internal:8080"),
    /certificate: it does not name worker-9\.internal/,
  ],
  [
    "a store that the members do not share",
    (config) => {
      const dir = join(home, "own-store");
      mkdirSync(dir, { recursive: true });
      config.checkpoint["store"] = pathToFileURL(dir).href;
    },
    /checkpoint store: .*lacks checkpoint/,
  ],
  [
    "a store that does not exist",
    (config) => void (config.checkpoint["store"] = "file:///nowhere/at/all"),
    /checkpoint store: .*does not exist/,
  ],
  [
    "an address of another machine",
    (config) => void Object.assign(config.api, { address: "192.0.2.1:8080", anonymous: "none" }),
    /addresses: api\.address: cannot listen/,
  ],
  [
    "a seed whose name does not exist",
    (config) => void (config.gossip["seeds"] = ["worker-1.invalid:7946"]),
    /peers: .*worker-1\.invalid/,
  ],
  [
    "the data directory of another node",
    (config) => {
      const dir = join(String(config["node_dir"]));
      mkdirSync(dir, { recursive: true });
      copyFileSync(join(fleet.host("iad-1").nodeDir, "node.json"), join(dir, "node.json"));
    },
    /data directory: .*belongs to node/,
  ],
  [
    "no authority of the routers",
    (config) => {
      const dir = join(home, "no-authorities");
      mkdirSync(dir, { recursive: true });
      config.api["authorities"] = dir;
    },
    /access: .*routers are rejected/,
  ],
];

test.each(BROKEN)("%s is named", async (_what, change, expected) => {
  const { status, problems } = await check(change);
  expect(status).toBe(78);
  expect(
    problems.some((each) => expected.test(each)),
    problems.join("\n"),
  ).toBe(true);
  expect(problems.length).toBeLessThan(3);
});

test("all problems are reported at once", async () => {
  const { problems } = await check((config) => {
    config.gossip["sseds"] = [];
    config.checkpoint["store"] = "file:///nowhere/at/all";
    Object.assign(config.api, { address: "192.0.2.1:8080", anonymous: "none" });
  });
  expect(problems.map((each) => each.split(":", 1)[0])).toEqual(["configuration", "addresses", "checkpoint store"]);
});

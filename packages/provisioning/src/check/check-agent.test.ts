/** `patina check` looks at the listeners of features, too. */
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { stringify } from "smol-toml";
import { expect, onTestFinished, test } from "vitest";
import { checkAgent } from "./check-agent.ts";

/** Returns a configuration whose listeners all have one port that is in use, and a function that saves such a file. */
async function withTakenPort() {
  const [dir, other] = [mkdtempSync(join(tmpdir(), "patina-check-")), createServer()];
  onTestFinished(() => {
    other.close();
    rmSync(dir, { recursive: true });
  });
  await once(other.listen(0, "127.0.0.1"), "listening");
  const address = `127.0.0.1:${(other.address() as AddressInfo).port}`;
  const agent = {
    node_dir: join(dir, "node"),
    cluster: { name: "iad" },
    gossip: { address, insecure: true },
    api: { address },
  };
  const save = (name: string, config: object) => {
    writeFileSync(join(dir, name), stringify(config));
    return { dir, config: join(dir, name), env: {} };
  };
  return { address, agent, save };
}

test("a port in use is named by its key", async () => {
  const { address, agent, save } = await withTakenPort();
  const { config } = save("iad.toml", { ...agent, consul: { address }, corrosion: { postgres_address: address } });
  const findings = JSON.stringify(await checkAgent(config, {}));
  for (const key of ["consul.address", "corrosion.postgres_address"])
    expect(findings).toContain(`${key}: ${address} is in use`);
});

test("the running agent's own ports are not reported, but another program's are", async () => {
  const { agent, save } = await withTakenPort();
  const same = save("iad.toml", agent);
  const elsewhere = { address: "127.0.0.1:1" };
  const other = save("started.toml", { ...agent, gossip: { ...agent.gossip, ...elsewhere }, api: elsewhere });
  const check = async (options: Parameters<typeof checkAgent>[2]) =>
    (await checkAgent(same.config, {}, options)).filter(({ what }) => what === "addresses");

  expect(await check({ purpose: "join-with-units", started: same })).toEqual([]);
  expect(await check({ unitSettings: same })).toEqual([]);
  expect(await check({ unitSettings: other })).toMatchObject([{ level: "note" }, { level: "note" }]);
  expect(await check({ purpose: "join-with-units", started: other })).toMatchObject([
    { level: "problem", hint: expect.stringContaining("--gossip-port") },
    { level: "problem", hint: expect.stringContaining("--api-port") },
  ]);
});

const LOCAL_API = { address: "127.0.0.1:18081" };
const WILDCARD_API = { address: "0.0.0.0:18081", advertise: "http://127.0.0.1:18081" };

test.each([
  ["iad", { api: WILDCARD_API }, "api.address (0.0.0.0:18081)"],
  ["global", { api: WILDCARD_API }, "api.address (0.0.0.0:18081)"],
  ["iad", { api: LOCAL_API, consul: { address: "0.0.0.0:18082" } }, "consul.address (0.0.0.0:18082)"],
  ["iad", { api: LOCAL_API, corrosion: { postgres_address: "[::]:18082" } }, "corrosion.postgres_address ([::]:18082)"],
  ["iad", { api: { ...WILDCARD_API, access: "open" } }, undefined],
  ["iad", { api: LOCAL_API, consul: { address: "[::1]:18082" } }, undefined],
  ["iad", { api: LOCAL_API, corrosion: { address: "0.0.0.0:18082", token: "a-long-random-text" } }, undefined],
  ["iad", { api: LOCAL_API, dns: { address: "0.0.0.0:18082", domain: "internal" } }, undefined],
])("in %s, the listeners %j need api.access because of %s", async (name, listeners, cause) => {
  const { agent, save } = await withTakenPort();
  const { config } = save("agent.toml", { ...agent, cluster: { name }, ...listeners });
  const problems = (await checkAgent(config, {})).filter(({ what }) => what === "configuration");
  const text = `api.access: must be set, because other hosts can reach ${cause}. To admit every caller, add the line \`access = "open"\``;
  expect(problems).toMatchObject(cause ? [{ level: "problem", text: expect.stringContaining(text) }] : []);
});

test.each([
  ["discover", { address: "0.0.0.0:18082" }, "need a token"],
  ["write", { postgres_address: "0.0.0.0:18082" }, "SQL queries without a credential"],
  ["discover", { address: "0.0.0.0:18082", token: "a-long-random-text" }, undefined],
  ["discover", { address: "127.0.0.2:18082" }, undefined],
  ["none", { address: "0.0.0.0:18082" }, undefined],
])(
  "with api.anonymous = %s and the Corrosion settings %j, a note about SQL says: %s",
  async (anonymous, corrosion, expected) => {
    const dir = mkdtempSync(join(tmpdir(), "patina-check-"));
    onTestFinished(() => rmSync(dir, { recursive: true }));
    const file = join(dir, "iad.toml");
    writeFileSync(file, stringify({ api: { address: "127.0.0.1:18081", access: "enforce", anonymous }, corrosion }));
    const notes = (await checkAgent(file, {})).filter(({ text }) => text.includes("queries"));
    expect(notes).toMatchObject(expected ? [{ level: "note", text: expect.stringContaining(expected) }] : []);
  },
);

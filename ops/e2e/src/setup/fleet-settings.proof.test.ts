/** The settings of `patina fleet init`, and a standalone fleet's growth, as they reach the hosts' files. No agent starts. */
import {
  appendFileSync,
  chmodSync,
  existsSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { FleetDir, readEnvironmentFile } from "@patina/provisioning";
import {
  buildRelease,
  type CommandResult,
  LAST_RELEASE,
  needsRelease,
  outputOf,
  patinaIn,
  runCommand,
  runPatina,
} from "@patina/testkit";
import { afterEach, beforeEach, expect, test } from "vitest";
import { copyNeededKeys } from "../testing/lost-everything.ts";
import { runInShell } from "../testing/workstation.ts";

const SECRET = 'a$b"c\\d #e';

let dir: string;
beforeEach(() => void (dir = mkdtempSync(join(tmpdir(), "patina-settings-"))));
afterEach(() => rmSync(dir, { recursive: true }));

const read = (path: string): string => readFileSync(join(dir, path), "utf8");
const patina = async (line: string, ...more: string[]): Promise<CommandResult> =>
  runPatina([...line.split(" "), ...more], { PATINA_FLEET_DIR: join(dir, "fleet"), SECRET });

async function add(cluster: string, name: string, address = "127.0.0.1"): Promise<{ config: string }> {
  await outputOf(patina(`fleet add ${name} --region ${cluster} --address ${address} --out`, join(dir, name)));
  return JSON.parse(read(name)) as { config: string };
}

/** The first run of `patina region retire`, without the running router that the command needs. */
function retire(region: string): void {
  new FleetDir(join(dir, "fleet")).retire(region);
}

async function expectRefused(line: string, text: string): Promise<void> {
  expect(await patina(line)).toMatchObject({ status: 2, stderr: expect.stringContaining(text) });
}

test("a fleet is standalone until its first router, which shares the worker's host", async () => {
  await outputOf(patina("fleet init --region iad --standalone"));
  expect((await add("iad", "worker")).config).toContain("standalone = true");
  await expectRefused("region add --region fra", "Add routers first");
  expect(existsSync(join(dir, "fleet/authorities/fra"))).toBe(false);

  const { config } = await add("global", "router");
  for (const line of ['iad = [ "https://127.0.0.1:8080" ]', 'seeds = [ "127.0.0.1:7947" ]', 'right = "read"'])
    expect(config).toContain(line);
  const worker = await add("iad", "worker");
  expect(worker.config).toContain('[global]\napis = [ "https://127.0.0.1:8081" ]\n\n');
  expect(Object.keys(worker)).toEqual(["patina", "cluster", "name", "config", "files", "removed"]);
  await expectRefused("fleet add second --global --address 127.0.0.1", "router has the address");
  await expectRefused("fleet init --standalone", "has routers");
  await add("global", "alone", "127.0.0.2");
  await expectRefused("fleet add late --region iad --address 127.0.0.2", "if the worker is added first");

  retire("iad");
  await outputOf(patina("fleet renew --global --out", dir));
  expect(read("global/router.machine")).not.toContain("existing_regions");
  await outputOf(patina("region add --region iad fra"));
  expect(await outputOf(patina("fleet list"))).toMatch(/router +https:\S+:8081[^]*worker +https:\S+:8080/);
});

test("a host keeps its chosen ports, and the other hosts' bundles name them", async () => {
  await outputOf(patina("fleet init --region iad --dns 8600"));
  await add("global", "router", "127.0.0.2 --api-port 9081");
  await add("iad", "first", "127.0.0.1 --api-port 9080 --gossip-port 9946");
  const { config } = await add("iad", "first");
  for (const line of [
    'address = "0.0.0.0:9080"',
    'advertise = "https://127.0.0.1:9080"',
    'advertise = "127.0.0.1:9946"',
  ])
    expect(config).toContain(line);
  const other = await add("iad", "second", "127.0.0.3");
  for (const line of ['seeds = [ "127.0.0.1:9946", "127.0.0.3:7946" ]', 'apis = [ "https://127.0.0.2:9081" ]', ":8080"])
    expect(other.config).toContain(line);
  expect(await outputOf(patina("fleet list"))).toMatch(/first +https:\S+:9080 +9946/);

  retire("iad");
  await outputOf(patina("region add --region iad"));
  const moved = await patina(
    "fleet add first --region iad --address 127.0.0.1 --api-port 8080 --out",
    join(dir, "first"),
  );
  expect(moved.stderr).toContain("patina fleet renew --ssh");
  expect(moved.stderr).toContain("look for first on port 8080 of 127.0.0.1");
  const repeated = await patina("fleet add first --region iad --address 127.0.0.1 --out", join(dir, "first"));
  expect(repeated.stderr).not.toContain("look for first");
  expect(new FleetDir(join(dir, "fleet")).read().machines.map(({ ports }) => ports)).toEqual([
    { api: 9081 },
    { gossip: 9946 },
    undefined,
  ]);
});

test("two listeners of a host cannot get one port", async () => {
  await outputOf(patina("fleet init --region iad --dns 8600"));
  await add("iad", "worker", "127.0.0.1 --api-port 8081");
  const before = read("fleet/fleet.json");
  const again = "fleet add worker --region iad --address 127.0.0.1";
  await expectRefused(`${again} --api-port 7946`, "the gossip of worker would both use port 7946");
  await expectRefused(`${again} --gossip-port 8600`, "DNS would both use port 8600");
  for (const port of ["443", "65536", "80.5"]) await expectRefused(`${again} --api-port ${port}`, "1024 to 65535");
  await expectRefused("fleet add router --global --address 127.0.0.1", "the API of router would both use port 8081");
  await expectRefused("join worker --api-port 9080", "cannot be combined");
  expect(read("fleet/fleet.json")).toBe(before);
  await add("iad", "worker", "127.0.0.1 --api-port 9080");
  await expectRefused("fleet init --dns 127.0.0.1:9080", "DNS would both use port 9080");
});

test("a host cannot take the port of its registrar's Consul API", async () => {
  const again = "fleet add worker --region iad --address 127.0.0.1 --api-port";
  await outputOf(patina("fleet init --region iad --register", "--consul --docker"));
  await expectRefused(`${again} 8500`, "the registrar's Consul API would both use port 8500");
  await outputOf(patina("fleet init --register", "--consul-catalog http://127.0.0.1:8500 --consul 127.0.0.1:8501"));
  await expectRefused(`${again} 8501`, "the registrar's Consul API would both use port 8501");
  await add("iad", "worker", "127.0.0.1 --api-port 8500");
  await expectRefused("fleet init --register --consul", "the registrar's Consul API would both use port 8500");
});

test("the command says when new flags drop some of the registrars' former ones", async () => {
  await outputOf(patina("fleet init --region iad --register --docker"));
  expect((await patina("fleet init --register", "--docker --consul")).stderr).not.toContain("flags were");
  const { stderr } = await patina("fleet init --register --consul");
  expect(stderr).toContain("flags were '--docker --consul', and are now '--consul'");
});

test("the last release reads a fleet directory with chosen ports", needsRelease(LAST_RELEASE), async () => {
  const list = [patinaIn(buildRelease(LAST_RELEASE)), "fleet", "list", "--dir", join(dir, "fleet")];
  await outputOf(patina("fleet init --region iad"));
  for (const port of [9080, 8080]) {
    await add("iad", "worker", `127.0.0.1 --api-port ${port}`);
    expect(await outputOf(runCommand(process.execPath, list))).toContain(`:${port}`);
  }
});

test("a second region is refused after the only router was removed again", async () => {
  await outputOf(patina("fleet init --region iad --standalone"));
  await add("global", "router");
  expect((await patina("workers remove router --global --revoke")).stderr).toContain("no routers now");
  await expectRefused("region add --region fra", "needs routers");
});

test("a host gets the fleet's settings, and keeps its own", async () => {
  const env = join(dir, "etc/iad.env");
  const variables = (): unknown => readEnvironmentFile(readFileSync(env), env).variables;
  const joinHost = async (...more: string[]): Promise<CommandResult> =>
    patina("join --no-start", join(dir, "worker"), "--etc", join(dir, "etc"), "--data", join(dir, "data"), ...more);
  await outputOf(patina("fleet init --region iad --dns 127.0.0.1:8600 --env SECRET --register --docker"));
  await add("iad", "worker");
  await outputOf(joinHost());
  expect(variables()).toEqual({ SECRET });
  expect(read("etc/iad.toml")).toContain('[dns]\naddress = "127.0.0.1:8600"');
  expect(read("etc/iad.register.env")).toContain('\nREGISTER_FLAGS="--docker --compose-names project"');

  appendFileSync(env, "SECRET=own\n");
  chmodSync(env, 0o644);
  expect((await joinHost("--register", "--consul")).stderr).toMatch(/is now private[^]*has its own SECRET/);
  expect([env, join(dir, "fleet/environment.json")].map((path) => statSync(path).mode & 0o777)).toEqual([0o600, 0o600]);

  await outputOf(patina("fleet init --no-dns --no-env"));
  expect((await add("iad", "worker")).config).not.toContain("[dns]");
  await outputOf(joinHost());
  expect([read("etc/iad.env"), read("etc/iad.register.env")]).toEqual(["SECRET=own\n", 'REGISTER_FLAGS="--consul"\n']);
});

test("bad settings create no fleet", async () => {
  await expectRefused("fleet init --region iad fra --standalone", "exactly one region");
  await expectRefused("fleet init --region iad --dns 70000", "must be a port");
  await expectRefused("fleet init --region iad --dns 8081", "need that port");
  await expectRefused("fleet init --region iad --dns-allow 10.0.0.0/8,any", "neither a network nor an address");
  await expectRefused("fleet init --region iad --env NOT_SET_ANYWHERE", "unset or empty");
  await expectRefused("fleet init --region iad --env SECRET=value", "names of variables");
  await expectRefused("fleet init --region iad --register --services=services", "absolute path");
  await expectRefused("fleet init --region iad --register --dokcer", "unknown option");
  expect(existsSync(join(dir, "fleet"))).toBe(false);
});

test("a key flag alone updates an existing fleet, or says why it does not", async () => {
  const keys = new FleetDir(join(dir, "fleet")).keys;
  await expectRefused("fleet init --encrypt", "the region is missing");
  await outputOf(patina("fleet init --region iad"));
  await expectRefused("fleet init --encrypt", "a key needs a store");
  await outputOf(patina(`fleet init --checkpoints file://${dir}/store --no-encrypt`));
  await outputOf(patina("fleet init --sign"));
  expect(keys.readCurrent()?.mode).toBe("signed");
  await outputOf(patina("fleet init --encrypt"));
  const key = keys.readCurrent();
  expect(key?.mode).toBe("encrypted");

  expect((await add("iad", "worker")).config).toContain("key_file");
  expect((await patina("fleet init --encrypt")).stderr).toContain("no new key was generated");
  expect((await patina("fleet init --sign")).stderr).toContain("with another key");
  await expectRefused("fleet init --encrypt --sign", "cannot be used with");
  expect((await patina("fleet init --no-encrypt")).stderr).toContain("cannot give up its key");
  await outputOf(patina("fleet init --checkpoint-key", keys.path));
  expect(keys.readCurrent()).toEqual(key);
});

test("setting a store prints the command that tests it", async () => {
  const store = `file://${dir}/store`;
  for (const command of ["fleet init --region iad", "fleet init"])
    expect((await patina(command, "--checkpoints", store)).stderr).toContain(`patina checkpoint doctor '${store}'`);
  expect((await patina("fleet init --dns 8600")).stderr).not.toContain("checkpoint doctor");
});

test.each([
  { flags: "--revoke", status: 0, isDelivered: true },
  { flags: "--revoke --force", status: 7, isDelivered: false },
])("after $flags, the host's other agent gets no secrets in silence", async ({ flags, status, isDelivered }) => {
  const fleet = new FleetDir(join(dir, "fleet"));
  const plan = await fleet.init(["iad"], { locations: {} });
  const machines = [
    { cluster: "iad", name: "worker", address: "127.0.0.1", api: "https://127.0.0.1:1" },
    { cluster: "global", name: "router", address: "127.0.0.1", api: "https://127.0.0.1:2" },
    { cluster: "global", name: "other", address: "127.0.0.2", api: "https://127.0.0.2:1" },
  ];
  fleet.write({ ...plan, machines });
  const stderr: unknown = expect.stringContaining("patina workers remove router --region global --revoke");
  expect(await patina(`workers remove worker --region iad ${flags}`)).toMatchObject({ status: 0, stderr });
  expect(await patina("fleet renew --out", dir)).toMatchObject({ status, stderr });
  expect(["router", "other"].map((name) => existsSync(join(dir, `global/${name}.machine`)))).toEqual([
    isDelivered,
    true,
  ]);

  await add("global", "router");
  expect(await patina("fleet renew --out", dir)).toMatchObject({
    status: 0,
    stderr: expect.not.stringContaining("revoked"),
  });
});

test("the printed settings rebuild a fleet directory, and contain no secret", async () => {
  const store = (prefix: string): string => `s3://backups/${prefix}?endpoint=http://127.0.0.1:1&region=a`;
  const catalog = "http://user:hidden@127.0.0.1:1";
  await outputOf(patina("fleet init --region iad --no-encrypt"));
  const flags = "--encrypt --retention short --dns [::1]:53 --env SECRET --location fra=50,-8.6 --register";
  await outputOf(
    patina(
      `fleet init --region iad fra --checkpoints ${store("shared")} ${flags}`,
      `--consul-catalog ${catalog} --consul`,
    ),
  );
  writeFileSync(join(dir, "fra.env"), "AWS_ACCESS_KEY_ID=hidden\nAWS_SECRET_ACCESS_KEY=hidden\n");
  await outputOf(patina(`fleet set-store ${store("fra")} --region fra --credentials`, join(dir, "fra.env")));
  await outputOf(patina(`fleet set-store ${store("global")} --global --sign`));
  const script = await outputOf(patina("fleet settings"));
  expect(script).not.toMatch(/hidden|a\$b/);

  copyNeededKeys(script, join(dir, "fleet"), dir);
  const [lost, rebuilt] = [new FleetDir(join(dir, "fleet")), new FleetDir(join(dir, "rebuilt"))];
  const env = { PATINA_FLEET_DIR: rebuilt.dir, SECRET };
  expect([(await runInShell(dir, script, env)).stderr, rebuilt.isNew]).toEqual([
    expect.stringContaining("URL_1"),
    true,
  ]);
  await outputOf(runInShell(dir, script, { ...env, REGISTER_URL_1: catalog }));
  // The script spells out what the lost fleet had by default.
  expect(rebuilt.read()).toEqual({ ...lost.read(), compose_names: "project", dns_allow: [] });
  for (const cluster of ["iad", "fra", "global"]) expect(rebuilt.storeOf(cluster)).toEqual(lost.storeOf(cluster));
});

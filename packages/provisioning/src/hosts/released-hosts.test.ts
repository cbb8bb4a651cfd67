/**
 * Opens the fleet directory, join bundles and host files that the commands of version 0.5.0 (6f3983d82) wrote. The
 * fixture shows one fleet twice: while it is standalone, and after a router has joined its worker's host. Its keys were
 * generated for the fixture, and protect nothing.
 */
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { must } from "@patina/base";
import { loadConfig } from "@patina/daemon";
import { globalConfigSchema } from "@patina/global";
import { regionalConfigSchema } from "@patina/regional";
import { readSecurity } from "@patina/security";
import { parse } from "smol-toml";
import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { checkAgent } from "../check/check-agent.ts";
import { memberPathsIn } from "../tls/member-dir.ts";
import { readEnvironmentFile } from "./environment-file.ts";
import { FleetDir } from "./fleet-dir.ts";
import { planSchema } from "./fleet-plan.ts";
import { installRegisterFlags, installVariables } from "./host-settings.ts";
import { installJoinBundle } from "./install.ts";
import { joinBundleFor, readJoinBundle } from "./join-bundle.ts";
import { checkStaged } from "./staging.ts";

/** File contents by path, in base64. */
type Files = Readonly<Record<string, string>>;

interface Released {
  readonly writtenAt: string;
  readonly standalone: Files;
  readonly shared: Files;
  /** The router's key directory after `patina join` was killed while it installed a renewed certificate. */
  readonly interrupted: { readonly files: Files; readonly links: Readonly<Record<string, string>> };
}

const released = JSON.parse(readFileSync(new URL("../testing/6f3983d82.json", import.meta.url), "utf8")) as Released;
const VARIABLES = { STORE_SECRET: 'a$b"c\\d #e' };

let dir: string;
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), "patina-released-hosts-"));
  vi.setSystemTime(released.writtenAt); // The fixture's certificates are valid at this time.
});
afterEach(() => {
  vi.useRealTimers();
  rmSync(dir, { recursive: true });
});

const at = (path: string): string => join(dir, path);
const read = (path: string): string => readFileSync(at(path), "utf8");
const readJson = (path: string): object => JSON.parse(read(path)) as object;

function unpack(files: Files, into = dir): void {
  for (const [name, bytes] of Object.entries(files)) {
    const path = join(into, name);
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, Buffer.from(bytes, "base64"), { mode: 0o600 });
  }
}

async function installedCertificate(cluster: string): Promise<string> {
  const role = cluster === "global" ? "global" : "regional";
  return (await readSecurity(memberPathsIn(at(`etc/tls/${cluster}`)), cluster, role)).credentials.certificate;
}

describe.each([
  ["standalone", ["iad-1"]],
  ["shared", ["iad-1", "router-1"]],
] as const)("the %s fleet", (stage, names) => {
  beforeEach(() => unpack(released[stage]));

  test("keeps every setting when its directory is rewritten", () => {
    const fleet = new FleetDir(at("patina-fleet"));
    const saved = readJson("patina-fleet/fleet.json");
    fleet.write(fleet.read());
    expect(readJson("patina-fleet/fleet.json")).toMatchObject(saved);
    expect(planSchema.parse(readJson("etc/tls/iad/fleet.json")), "the signer's copy").toMatchObject(saved);
    expect(fleet.variables()).toEqual(VARIABLES);
    expect(fleet.repairAndReadStoreKey()?.mode).toBe("encrypted");
  });

  test("gives its hosts the same keys and settings in new join bundles", async () => {
    const fleet = new FleetDir(at("patina-fleet"));
    const plan = fleet.read();
    expect(plan.machines.map(({ name }) => name)).toEqual(names);
    for (const host of plan.machines) {
      const { config, files, ...settings } = await readJoinBundle(at(`${host.name}.machine`));
      const bundle = await joinBundleFor(fleet, plan, host);
      expect(bundle).toMatchObject(settings);
      expect(parse(bundle.config)).toMatchObject(parse(config));
      expect(bundle.files).toEqual(expect.arrayContaining(files.filter(({ path }) => !path.endsWith("fleet.json"))));
    }
  });

  test.each(names)("installs the join bundle of %s over the host's files", async (name) => {
    const bundle = await readJoinBundle(at(`${name}.machine`));
    expect(bundle).toMatchObject(readJson(`${name}.machine`));
    const certificate = await installedCertificate(bundle.cluster);
    expect(installJoinBundle(bundle, { etc: at("etc"), data: at("data") }).isKept).toBe(false);
    expect(await installedCertificate(bundle.cluster)).toBe(certificate);
  });
});

test("agents accept the configuration of a standalone worker and of a shared host", () => {
  unpack(released.standalone);
  expect(loadConfig(at("etc/iad.toml"), {}, regionalConfigSchema)).toMatchObject({
    global: { standalone: true },
    dns: { other_consul_names: "servfail" },
    ui: { enabled: true },
  });
  unpack(released.shared);
  expect(loadConfig(at("etc/iad.toml"), {}, regionalConfigSchema)).toMatchObject({
    global: { apis: ["https://127.0.0.1:8081"] },
  });
  expect(loadConfig(at("etc/global.toml"), {}, globalConfigSchema)).toMatchObject({
    worker: "router-1",
    api: { local: { right: "read" } },
    borders: { existing_regions: { iad: ["https://127.0.0.1:8080"] } },
  });
});

test("the fleet's lines in a host's environment files can be replaced, and the host's own lines stay", () => {
  unpack(released.shared);
  const variablesIn = (path: string): unknown => readEnvironmentFile(readFileSync(at(path)), path).variables;
  expect(variablesIn("etc/iad.env")).toEqual({ ...VARIABLES, OWN: "1" });
  installVariables(at("etc/iad.env"), { NEXT: "2" });
  expect(variablesIn("etc/iad.env")).toEqual({ NEXT: "2", OWN: "1" });

  expect(variablesIn("etc/iad.register.env")).toEqual({ REGISTER_FLAGS: "--docker" });
  installRegisterFlags("iad", at("etc"), undefined, ["--consul"]);
  expect(variablesIn("etc/iad.register.env")).toEqual({ REGISTER_FLAGS: "--consul" });
});

test("an interrupted renewal leaves usable keys, and the next join removes its swap directory", async () => {
  unpack(released.shared);
  const keys = at("etc/tls/global");
  const [names, certificate] = [readdirSync(keys), await installedCertificate("global")];
  rmSync(keys, { recursive: true });
  unpack(released.interrupted.files, keys);
  for (const [name, target] of Object.entries(released.interrupted.links)) symlinkSync(target, join(keys, name));
  expect(await installedCertificate("global")).not.toBe(certificate);

  installJoinBundle(await readJoinBundle(at("router-1.machine")), { etc: at("etc"), data: at("data") });
  expect([readdirSync(keys), await installedCertificate("global")]).toEqual([names, certificate]);
});

test("a bundle's keys are checked without replacing the host's keys", async () => {
  unpack(released.standalone);
  const good = await readJoinBundle(at("iad-1.machine"));
  const files = good.files.map((it) => (it.path.endsWith("keyring.json") ? { ...it, text: "broken" } : it));
  const bundle = { ...good, files, config: good.config.replace(/^\[checkpoint\][^[]*/m, "") };
  const installed = (): unknown => [readdirSync(at("etc")), read("etc/iad.toml"), read("etc/tls/iad/keyring.json")];
  const before = installed();
  const findings = await checkStaged({ cluster: "iad", bundle }, { etc: at("etc"), data: at("data") }, async (staged) =>
    checkAgent(at("etc/iad.toml"), {}, { purpose: "join", staged }),
  );
  const problems = findings.flatMap(({ level, text }) => (level === "problem" ? text : []));
  expect(problems).toEqual([expect.stringContaining(at("etc/tls/iad/keyring.json"))]);
  expect(problems.join()).not.toContain("staged");
  expect(installed()).toEqual(before);
});

test("a further seed is installed without a restart, unlike a replaced seed or another setting", async () => {
  unpack(released.standalone);
  const fleet = new FleetDir(at("patina-fleet"));
  const plan = fleet.read();
  const first = must(plan.machines[0], "a host");
  const restartsWith = async (peers: readonly string[], locations = plan.locations): Promise<boolean> => {
    const machines = [first, ...peers.map((name) => ({ cluster: "iad", name, address: name }))];
    const bundle = await joinBundleFor(fleet, { ...plan, machines, locations }, first);
    return installJoinBundle(bundle, { etc: at("etc"), data: at("data") }).isNew;
  };
  await restartsWith([]);
  expect(await restartsWith(["iad-2"])).toBe(false);
  expect(loadConfig(at("etc/iad.toml"), {}, regionalConfigSchema).gossip.seeds).toContain("iad-2:7946");
  expect(await restartsWith(["iad-3"])).toBe(true);
  expect(await restartsWith(["iad-3", "iad-4"], { iad: { lat: 1, lon: 2 } })).toBe(true);
});

/** How the output of the scripts is read. `fleet-upgrade.proof.test.ts` runs the scripts themselves. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { checkAgent } from "@patina/provisioning";
import { expect, onTestFinished, test } from "vitest";
import { hostStateIn, rejectionsIn, warningsIn } from "./host-scripts.ts";

const INSPECTED = `Welcome to this host
status=installed
want=hold
version=0.7.0-1
architecture=amd64
build=abc
program=/usr/lib/patina/releases/new/node
agent.MainPID=12
agent.NRestarts=0
agent.ActiveState=active
agent.UnitFileState=enabled
agent.program=/usr/lib/patina/releases/old/node
agent.started=1000
registrar.MainPID=0
registrar.NRestarts=4
registrar.ActiveState=activating
registrar.UnitFileState=disabled
registrar.program=
registrar.started=
now=1500
`;

test("a host's state tells the installed package from the running one", () => {
  expect(hostStateIn(INSPECTED)).toEqual({
    installed: { version: "0.7.0", architecture: "amd64", build: "abc" },
    isHeld: true,
    agent: { isEnabled: true, activity: "active", process: { isOfInstalledPackage: false, ageMs: 5000 }, restarts: 0 },
    registrar: { isEnabled: false, activity: "changing", process: undefined, restarts: 4 },
  });
});

test("a half-installed package has no build, and a removed one does not count", () => {
  const installed = (status: string): unknown => hostStateIn(INSPECTED.replace("=installed", `=${status}`)).installed;
  expect(installed("half-configured")).toMatchObject({ version: "0.7.0", build: undefined });
  expect(installed("config-files")).toBeUndefined();
  expect(hostStateIn("").installed).toBeUndefined();
});

test("only problems that depend on the release are rejections", () => {
  const findings = [
    { what: "configuration", level: "problem", text: "unknown key" },
    { what: "schema", level: "note", text: "unusual" },
    { what: "peers", level: "problem", text: "no such host" },
  ];
  const output = `\n@@ /etc/patina/iad.toml 1\na warning\n${JSON.stringify({ ok: false, findings }, undefined, 2)}\n
@@ /etc/patina/iad.register.env 1\nbad-request: --register: unknown option '--later'\n
@@ /etc/patina/fra.register.env 1\nbad-request: --register: the flags cannot have quotes, backslashes or $\n`;
  expect(rejectionsIn(output)).toEqual(["unknown key", "/etc/patina/iad.register.env: unknown option '--later'"]);
});

test("a check that crashes is not taken for consent", () => {
  expect(rejectionsIn("\n@@ /etc/patina/iad.toml 1\nError: cannot find module\n")).toEqual([
    "the package's command could not check /etc/patina/iad.toml: Error: cannot find module",
  ]);
});

test("a listener that refuses anonymous queries is named, but is no obstacle", async () => {
  const dir = mkdtempSync(join(tmpdir(), "patina-trial-"));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const file = join(dir, "iad.toml");
  writeFileSync(
    file,
    `node_dir = "${dir}/node"
cluster.name = "iad"
gossip = { address = "127.0.0.1:18080", insecure = true }
api = { address = "127.0.0.1:18081", access = "enforce", anonymous = "discover" }
corrosion.address = "0.0.0.0:18082"`,
  );
  const output = `\n@@ ${file} 0\n${JSON.stringify({ findings: await checkAgent(file, {}) }, undefined, 2)}\n`;
  expect(rejectionsIn(output)).toEqual([]);
  expect(warningsIn(output)).toEqual([expect.stringMatching(/^corrosion.address: .* set api.anonymous = "read"/)]);
});

/** On one host with real systemd, `patina join` is killed, and made to fail, at each step. The host keeps working, and repeating the command finishes the job. */
import { execFileSync } from "node:child_process";
import { needs, needsAll } from "@patina/base/testing";
import { type CommandResult, needsSystemdHosts, type SystemdHost, SystemdHosts } from "@patina/testkit";
import { afterAll, beforeAll, describe, expect, test } from "vitest";

const OPTIONS = { ...needsAll(needs("minio"), needsSystemdHosts()), timeout: 1_200_000 };
const [AGENT, REGISTRAR, DRAIN] = ["patina-regional@iad", "patina-register@iad", "patina-drain@iad"];
const ASK = "curl -fsS --unix-socket /var/lib/patina/iad/api.sock http://localhost";
const KEYS = { AWS_ACCESS_KEY_ID: "joining", AWS_SECRET_ACCESS_KEY: "dummy-secret", AWS_EC2_METADATA_DISABLED: "true" };
const JOIN = "patina join iad-1.machine";
const KILLED = 137;
const EXIT_CONFIG = 78;
/** Node loads this before the command. It strikes at the first rename or child process that matches STEP. */
const FAULT = `const fs = require("fs"), children = require("child_process");
for (const [owner, name] of [[fs, "renameSync"], [children, "execFileSync"], [children, "spawnSync"], [children.ChildProcess.prototype, "spawn"]]) {
  const real = owner[name];
  owner[name] = function (...args) {
    const words = (args[0].args ?? args.slice(0, 2)).flat().join(" ");
    if (!new RegExp(process.env.STEP).test(words)) return real.apply(this, args);
    if (process.env.FAULT === "kill") process.kill(process.pid, "SIGKILL");
    throw new Error("injected fault");
  };
}
require("module").syncBuiltinESMExports();`;
const STEPS = [
  ["the check", "^id patina$"],
  ["the keys", "/keyring.json$"],
  ["the permissions", "protect-files"],
  ["the variables", "/iad.env$"],
  ["the configuration", "/iad.toml$"],
  ["the registrar's flags", "/iad.register.env$"],
  ["the unit files", "daemon-reload"],
  ["enabling the units", "^systemctl enable"],
  ["the agent's restart", `restart ${AGENT}`],
  ["the registrar's restart", `restart ${REGISTRAR}`],
  ["the drain unit's start", `no-block ${DRAIN}`],
] as const;

let hosts: SystemdHosts | undefined;
let host: SystemdHost;
/** Each round of settings has its own variable, DNS port and services directory. */
let round = 10;

const pidOf = async (unit: string): Promise<string> =>
  (await host.run(`systemctl show --value -p MainPID ${unit}`)).trim();
const files = async (): Promise<string> => host.run("find /etc/patina -type f | sort | xargs sha256sum");

async function createBundle(env: Record<string, string> = {}): Promise<void> {
  round++;
  const variables = { ...KEYS, ROUND: String(round), ...env };
  const names = Object.keys(variables).map((name) => `--env ${name}`);
  await host.run(
    `patina fleet init ${names.join(" ")} --dns 127.0.0.1:86${round} --register '--services /etc/patina/s${round}'`,
    { env: variables },
  );
  await renew(round);
}

/** Another number of days gives the host a new certificate. */
async function renew(days: number, address = host.address): Promise<void> {
  await host.run(`patina fleet add iad-1 --region iad --address ${address} --days ${100 + days}`);
}

async function expectDelivered(): Promise<void> {
  expect(await host.run(`cat /proc/${await pidOf(AGENT)}/environ`)).toContain(`ROUND=${round}\0`);
  expect(await host.run("ss --udp --listening --numeric")).toContain(`127.0.0.1:86${round} `);
  expect(await host.run(`cat /proc/${await pidOf(REGISTRAR)}/environ`)).toContain(`/etc/patina/s${round}\0`);
  await host.run(
    `for unit in ${AGENT} ${REGISTRAR} ${DRAIN}; do systemctl is-enabled $unit; done; ! ls -A /etc/patina | grep staged`,
  );
  await expectWorking();
}

async function expectWorking(): Promise<void> {
  expect(await host.run(`${ASK}/v1/queries --json '"SELECT id FROM machines"'`)).toContain("kept");
}

async function expectRejected(reason: string): Promise<void> {
  expect(await host.attempt(JOIN)).toMatchObject({ status: EXIT_CONFIG, stderr: expect.stringContaining(reason) });
}

async function whileHeld(port: number, work: () => Promise<void>): Promise<void> {
  await host.run(`systemd-run --unit held-${port} --socket-property ListenStream=${port} true`);
  try {
    await work();
  } finally {
    await host.run(`systemctl stop held-${port}.socket`);
  }
}

async function joinWithFault(fault: string, step: string): Promise<CommandResult> {
  return host.attempt(`${JOIN} || exit $?`, {
    env: { NODE_OPTIONS: "--require /root/fault.cjs", FAULT: fault, STEP: step },
  });
}

describe("a worker", OPTIONS, () => {
  beforeAll(async () => {
    hosts = await SystemdHosts.start(["iad-1"]);
    host = hosts.host("iad-1");
    const minio = hosts.share(execFileSync("sh", ["-c", "command -v minio"], { encoding: "utf8" }).trim());
    const login = `-E MINIO_ROOT_USER=${KEYS.AWS_ACCESS_KEY_ID} -E MINIO_ROOT_PASSWORD=${KEYS.AWS_SECRET_ACCESS_KEY}`;
    await host.run(
      `cat >fault.cjs && mkdir -p /srv/s3/bucket
      systemd-run --unit minio ${login} -E MINIO_UPDATE=off -E HOME=/root ${minio} server /srv/s3`,
      { input: FAULT },
    );
    await host.run(
      "curl -fsS --retry 120 --retry-delay 1 --retry-all-errors http://127.0.0.1:9000/minio/health/cluster",
    );
    await host.run(
      "patina fleet init --region iad --standalone --encrypt --checkpoints 's3://bucket/p?region=us-east-1&endpoint=http://127.0.0.1:9000'",
      { env: KEYS },
    );
  }, OPTIONS.timeout);
  afterAll(async () => hosts?.stop());

  test("is told of an address that does not resolve, and first joins once its ports are free", async () => {
    await createBundle();
    await renew(0, "box3");
    expect(await host.run(`${JOIN} --no-start 2>&1`)).toContain("box3 is an SSH alias");
    await renew(0);
    await whileHeld(8080, async () => expectRejected("api.address: cannot listen"));
    expect((await joinWithFault("kill", `start ${AGENT}`)).status).toBe(KILLED);
    await host.run(`${JOIN}\n${ASK}/v1/transactions --json @-`, {
      input: JSON.stringify(["INSERT INTO machines (id, app) VALUES ('kept', 'shop')"]),
    });
    await expectDelivered();
    expect(await host.run(`systemctl show -p After ${DRAIN}`)).toContain("graphical.target");
  });

  test("keeps its files and its agent after a failed check", async () => {
    const before = [await files(), await pidOf(AGENT)];
    await createBundle({ AWS_SECRET_ACCESS_KEY: "mistyped" });
    await expectRejected("checkpoint store");
    await createBundle();
    await whileHeld(8600 + round, async () => expectRejected("dns.address: cannot listen"));
    expect([await files(), await pidOf(AGENT)]).toEqual(before);
    await host.run(JOIN);
    await expectDelivered();
  });

  test.for(STEPS)("survives a fault at %s", async ([, step]) => {
    await createBundle();
    expect(await joinWithFault("kill", step)).toMatchObject({ status: KILLED });
    await expectWorking();
    // The agent could also start again from these files.
    await host.run(
      "set -a && . /etc/patina/iad.env && cd / && runuser -u patina -- patina config check /etc/patina/iad.toml",
    );
    const { status, stderr } = await joinWithFault("error", step);
    expect([status > 0, stderr]).toEqual([true, expect.stringContaining("injected fault")]);
    await expectWorking();
    await host.run(JOIN);
    await expectDelivered();
  });

  test("restarts nothing for new keys, even if 0.5.0 has started its units without a record", async () => {
    const before = [await pidOf(AGENT), await pidOf(REGISTRAR)];
    await renew(1);
    await host.run(`echo OWN=1 >>/etc/patina/iad.env\n${JOIN}\nrm -r /run/patina-settings\n${JOIN}`);
    expect([await pidOf(AGENT), await pidOf(REGISTRAR)]).toEqual(before);
  });

  test("applies the variables that a failed join of 0.5.0 has left on disk", async () => {
    await createBundle();
    await host.run(`${JOIN} --no-start\nrm -r /run/patina-settings\n${JOIN}`);
    await expectDelivered();
  });

  test("applies a configuration that was installed without a restart", async () => {
    await host.run("patina fleet init --dns 127.0.0.1:8599");
    await renew(1);
    await host.run(`rm -r /run/patina-settings\n${JOIN} --no-start\n${JOIN}`);
    expect(await host.run("ss --udp --listening --numeric")).toContain("127.0.0.1:8599 ");
  });

  test("reloads during an outage of its store, unless the store's settings have changed", async () => {
    const before = await pidOf(AGENT);
    await host.run(
      `systemctl stop minio\nprintf '[log]\\nlevel = "warn"\\n' >/etc/patina/iad.local.toml\nsystemctl reload ${AGENT}\n${JOIN}`,
    );
    const reloaded = await pidOf(AGENT);
    expect(reloaded).not.toBe(before);
    await host.run("echo AWS_SECRET_ACCESS_KEY=untested >>/etc/patina/iad.env");
    expect((await host.attempt(`systemctl reload ${AGENT}`)).status).toBe(1);
    expect(await pidOf(AGENT)).toBe(reloaded);
    await expectWorking();
  });

  test("renews its keys during that outage while its agent is stopped, as a pod does", async () => {
    const before = await files();
    await renew(2);
    await host.run(`systemctl stop ${AGENT}\n${JOIN} --no-start`);
    expect(await files()).not.toBe(before);
  });
});

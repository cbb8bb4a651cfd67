/** Under real systemd, a worker comes back by itself after a late start of its agent, and after the package is installed again. */
import { type SystemdHost, SystemdHosts, until } from "@patina/testkit";
import { expect, onTestFinished, test } from "vitest";
import { needsScriptPackages, packScripts } from "../testing/script-packages.ts";

/** The first run downloads Debian. */
const LONG = { ...needsScriptPackages(), timeout: 1_200_000 };
const WITHIN_MS = 60_000;
/** Longer than one attempt of `workers resume --self`. */
const GIVES_UP_WITHIN_MS = 240_000;
const [AGENT, REGISTRAR, DRAIN] = ["patina-regional@iad", "patina-register@iad", "patina-drain@iad"];
const env = { PATINA_IDENTITY: "/root/patina-fleet/operator", PATINA_FLEET: "/root/patina-fleet" };

/** A worker that has joined with the package of 0.4.0, and has then been upgraded. */
async function upgradedWorker(): Promise<SystemdHost> {
  const hosts = await SystemdHosts.start(["iad-1"]);
  onTestFinished(async () => hosts.stop());
  const host = hosts.host("iad-1");
  await packScripts(host, "00e4f0f2");
  await host.run(`dpkg --install 1.deb
    mkdir /srv/services && echo 'name = "web"' >/srv/services/web.toml
    patina fleet init --region iad
    patina fleet add iad-1 --region iad --address ${host.address}
    patina join iad-1.machine --register '--services /srv/services'
    systemctl start ${DRAIN}
    dpkg --install 2.deb`);
  return host;
}

/** Why the worker gets no traffic, or null. */
async function exclusion(host: SystemdHost): Promise<unknown> {
  const ask = "curl --silent --fail --unix-socket /var/lib/patina/iad/api.sock http://localhost/v1/workers/iad-1";
  const { status, stdout } = await host.attempt(ask);
  return status === 0 ? (JSON.parse(stdout) as { out: unknown }).out : "no answer";
}

async function untilExclusion(host: SystemdHost, wanted: string | null): Promise<void> {
  await expect.poll(async () => exclusion(host), { timeout: WITHIN_MS, interval: 500 }).toBe(wanted);
}

async function untilLogged(host: SystemdHost, unit: string, text: string, withinMs = WITHIN_MS): Promise<void> {
  const run = `_SYSTEMD_INVOCATION_ID=$(systemctl show --value --property InvocationID ${unit})`;
  const log = async (): Promise<string> => host.run(`journalctl --output cat ${run}`);
  await expect.poll(log, { timeout: withinMs, interval: 1000 }).toContain(text);
}

test("an agent that starts late resumes its worker", LONG, async () => {
  const host = await upgradedWorker();
  await host.run(`systemctl restart ${AGENT}`);
  expect(await exclusion(host)).toBe(null);

  // A shutdown stops the units in this order. A mistake in the configuration then keeps the agent from starting.
  await host.run(`systemctl stop ${DRAIN}`);
  await host.run(`systemctl restart ${AGENT}`);
  expect(await exclusion(host)).toBe("shut-down");
  await host.run(`systemctl stop ${REGISTRAR} ${AGENT}
    echo 'nonsense = true' >/etc/patina/iad.local.toml
    systemctl start ${AGENT} || systemctl stop ${AGENT}
    systemctl start ${REGISTRAR} ${DRAIN}`);
  await untilLogged(host, REGISTRAR, "waiting for the agent");
  await untilLogged(host, DRAIN, "does not answer", GIVES_UP_WITHIN_MS);

  await host.run(`rm /etc/patina/iad.local.toml && systemctl start ${AGENT}`);
  await untilExclusion(host, null);
  await untilLogged(host, REGISTRAR, "registering for iad-1");
  expect(await host.run(`systemctl show --value --property NRestarts ${REGISTRAR}`)).toBe("0\n");

  await host.run(`systemctl stop ${DRAIN}`);
  expect(await exclusion(host)).toBe("shut-down");
});

test("a shutdown drains a worker whose resume is still waiting", LONG, async () => {
  const host = await upgradedWorker();
  await host.run(`systemctl stop ${DRAIN} ${AGENT} && systemctl start ${DRAIN}`);
  // The resume stands still, as it does between two attempts, while the agent starts and an operator resumes the worker.
  await host.run(`systemctl kill --signal STOP ${DRAIN} && systemctl start ${AGENT}`);
  await host.run("patina workers resume iad-1", { env });
  expect(await exclusion(host)).toBe(null);
  await host.run(`systemctl stop ${DRAIN}`);
  expect(await exclusion(host)).toBe("shut-down");
});

test("a new installation resumes the worker, but keeps an operator's drain", LONG, async () => {
  const host = await upgradedWorker();
  const isActive = async (unit: string): Promise<boolean> =>
    (await host.attempt(`systemctl is-active ${unit}`)).status === 0;
  await host.run("dpkg --remove patina && dpkg --install 2.deb");
  await untilLogged(host, DRAIN, "gets traffic again");
  expect(await exclusion(host)).toBe(null);
  await until("the registrar runs", async () => isActive(REGISTRAR), WITHIN_MS);

  // This host lets no package start a service, so its operator starts the agent.
  await host.run("patina workers drain iad-1", { env });
  await host.run(String.raw`printf '#!/bin/sh\nexit 101\n' >/usr/sbin/policy-rc.d && chmod +x /usr/sbin/policy-rc.d
    dpkg --remove patina && dpkg --install 2.deb`);
  expect(await host.run(`systemctl show --value --property ActiveState ${AGENT}`)).toBe("inactive\n");
  await host.run(`systemctl start ${AGENT}`);
  await untilLogged(host, DRAIN, "still gets no traffic: drained");

  // An upgrade starts nothing.
  await host.run(`rm /usr/sbin/policy-rc.d && dpkg --install 2.deb`);
  expect(await isActive(REGISTRAR)).toBe(false);
});

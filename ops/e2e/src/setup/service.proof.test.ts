/** Under real systemd, Patina's units behave like other services: in the journal, at a reload, and in their confinement. */
import { needsSystemdHosts, type SystemdHost, SystemdHosts } from "@patina/testkit";
import { afterAll, beforeAll, describe, expect, test } from "vitest";

/** The first run downloads Debian. */
const LONG_MS = 1_200_000;
const SOON = { timeout: 60_000, interval: 500 };
const [AGENT, DRAIN] = ["patina-regional@iad", "patina-drain@iad"];
const ASK = "curl --silent --fail --unix-socket /var/lib/patina/iad/api.sock http://localhost";

describe("a worker's units", { ...needsSystemdHosts(), timeout: LONG_MS }, () => {
  let hosts: SystemdHosts | undefined;
  let host: SystemdHost;
  const pid = async (): Promise<string> => host.run(`systemctl show --value --property MainPID ${AGENT}`);
  const configure = async (input: string): Promise<string> => host.run("cat >/etc/patina/iad.local.toml", { input });
  const logged = (flags: string) => async (): Promise<string> => host.run(`journalctl --output cat ${flags}`);

  beforeAll(async () => {
    hosts = await SystemdHosts.start(["iad-1"]);
    host = hosts.host("iad-1");
    await host.run(`mkdir /srv/services && echo 'name = "web"' >/srv/services/web.toml
      patina fleet init --region iad
      patina fleet add iad-1 --region iad --address ${host.address}
      patina join iad-1.machine --register '--services /srv/services'`);
  }, LONG_MS);
  afterAll(async () => hosts?.stop());

  test("a reload returns when the new configuration applies, and refuses a wrong one", async () => {
    const before = await pid();
    await configure("nonsense = true\n");
    expect((await host.attempt(`systemctl reload ${AGENT}`)).status).toBe(1);
    expect(await pid()).toBe(before);
    await expect.poll(logged(`--unit ${AGENT}`), SOON).toContain("nonsense");

    await configure('[dns]\naddress = "127.0.0.1:53"\ndomain = "patina.internal"\n');
    expect(await host.run(`systemctl reload ${AGENT}\nss --udp --listening --numeric`)).toContain("127.0.0.1:53 ");
    expect(await logged(`--unit ${AGENT}`)()).not.toContain("Failed with result");
    await expect.poll(async () => host.run(`${ASK}/v1/workers/iad-1`), SOON).toContain('"out":null');
  });

  test("joining prints why the registrar cannot read a source, and succeeds all the same", async () => {
    const join = async (flags: string): Promise<string> =>
      host.run(`patina fleet renew >/dev/null && patina join iad-1.machine ${flags} 2>&1`);
    const remedy = /The registrar cannot read its containers: .*systemctl enable --now podman.socket/;
    expect(await join("--register '--services /srv/services --docker /run/podman/podman.sock'")).toMatch(remedy);
    expect(await join("")).toMatch(remedy);
    expect(await join("--register '--services /srv/services'")).not.toContain("The registrar ");
  });

  test("outside the unit, the check says what port 53 needs", async () => {
    const env = { PATINA__DNS__ADDRESS: "127.0.0.2:53", PATINA__DNS__DOMAIN: "patina.internal" };
    const check = "setpriv --reuid patina --regid patina --init-groups patina config check /etc/patina/iad.toml";
    expect((await host.attempt(`cd / && ${check}`, { env })).stdout).toContain("CAP_NET_BIND_SERVICE");
  });

  test("the check names an environment file that others can read", async () => {
    await host.run(
      "chmod o+x /etc/patina && echo AWS_SECRET_ACCESS_KEY=dummy | install -m 644 /dev/stdin /etc/patina/iad.env",
    );
    expect(await host.run("patina config check /etc/patina/iad.toml")).toContain("chmod 600 /etc/patina/iad.env");
  });

  test("the confined drain unit drains and resumes", async () => {
    await host.run(`systemd-analyze security --threshold=30 ${DRAIN}`);
    expect(await host.run(`systemctl stop ${DRAIN} && ${ASK}/v1/workers/iad-1`)).toContain('"out":"shut-down"');
    await host.run(`systemctl start ${DRAIN}`);
    await expect.poll(async () => host.run(`${ASK}/v1/workers/iad-1`), SOON).toContain('"out":null');
  });

  test("at a reboot, a container's scope and a user's service stop only after the drain", async () => {
    // Each writes down what the agent says about the worker when it gets its stop signal.
    const input = `trap '${ASK}/v1/workers/iad-1 >/srv/at-stop-$1; exit' TERM
      touch /srv/at-stop-$1; while :; do sleep 0.1; done`;
    await host.run("cat >/srv/witness", { input });
    // The host lacks the PAM module that would set this variable.
    await host.run("mkdir /run/systemd/system/user@0.service.d && cat >$_/dir.conf && systemctl daemon-reload", {
      input: "[Service]\nEnvironment=XDG_RUNTIME_DIR=/run/user/0\n",
    });
    // Like Podman's scopes, this one has no default dependencies.
    await host.run(`systemctl start user@0
      XDG_RUNTIME_DIR=/run/user/0 systemd-run --user sh /srv/witness user
      setsid --fork systemd-run --scope --unit libpod-1 --slice machine -p DefaultDependencies=no \\
        sh /srv/witness scope >/dev/null 2>&1 </dev/null`);
    await expect.poll(async () => host.run("ls /srv"), SOON).toMatch(/at-stop-scope\s+at-stop-user/);
    await host.reboot();
    for (const name of ["scope", "user"])
      expect(await host.run(`cat /srv/at-stop-${name}`), name).toContain('"out":"shut-down"');
    await expect.poll(async () => (await host.attempt(`${ASK}/v1/workers/iad-1`)).stdout, SOON).toContain('"out":null');
    expect(await logged("")()).not.toContain("ordering cycle");
  });

  test("a router on the same host reloads as its own user", async () => {
    await host.run(`patina fleet add router-1 --global --address ${host.address} && patina join router-1.machine`);
    const input = '[dns]\naddress = "127.0.0.3:53"\ndomain = "patina.internal"\n';
    await host.run("cat >/etc/patina/global.local.toml && systemctl reload patina-global", { input });
    expect(await host.run("ss --udp --listening --numeric")).toContain("127.0.0.3:53 ");
    await expect.poll(logged("-t patina-global"), SOON).toContain("global.toml is good");
  });

  test("the journal has each line under its program's name and its priority", async () => {
    await host.run("echo broken >/etc/patina/tls/iad/keyring.json");
    await expect.poll(logged("-t patina-regional -p warning"), SOON).toMatch(/^\{"level":40.*security files/m);
    expect(await logged("-t patina-regional -p warning")()).not.toContain('"level":30');
    await host.attempt(`systemctl restart ${AGENT} || systemctl stop ${AGENT}`);
    await expect.poll(logged("-t patina-regional -p err"), SOON).toMatch(/^config-invalid: /m);
    await expect.poll(logged("-t patina-register -p warning"), SOON).toContain("cannot renew the lease");
  });
});

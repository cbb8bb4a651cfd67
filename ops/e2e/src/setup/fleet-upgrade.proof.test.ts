/**
 * `patina fleet upgrade` takes three systemd hosts from the last release's package to the present one and back, under
 * traffic. It meets broken packages, interruptions, failed agents, unreachable hosts and an unfinished restore.
 */
import { needs, needsAll, thisPartOf } from "@patina/base/testing";
import { type CommandResult, LAST_RELEASE, needsRelease, needsSystemdHosts } from "@patina/testkit";
import { expect, test } from "vitest";
import { HOSTS, STORE, UpgradeSite, versionOf } from "../testing/upgrade-site.ts";

const NEEDS = needsAll(needs("git", "dpkg-shlibdeps"), needsRelease(LAST_RELEASE), needsSystemdHosts());
const WORKER_UNITS = "patina-regional@iad patina-register@iad";
const ALL_UNITS = `patina-global ${WORKER_UNITS}`;
const [FAILED, USAGE, UNREACHABLE, REFUSED, INTERRUPTED, KILLED] = [1, 2, 4, 6, 130, 137];
const CTRL_C = "kill -INT -- -$job";

function expectExit({ status, stderr }: CommandResult, expected: number, ...texts: (string | RegExp)[]): void {
  expect(status, stderr).toBe(expected);
  for (const text of texts) expect(stderr).toMatch(text);
}

async function expectUnchanged(fleet: UpgradeSite, names: readonly string[], by: () => Promise<void>): Promise<void> {
  const before = await fleet.states(names);
  await by();
  expect(await fleet.states(names)).toEqual(before);
}

async function withoutStore(fleet: UpgradeSite, during: () => Promise<void>): Promise<void> {
  await fleet.site.laptop.run(`chmod g-rwx ${STORE}`);
  await during();
  await fleet.site.laptop.run(`chmod g+rwx ${STORE}`);
}

/** Runs the command that a failure has printed. */
async function goBack(fleet: UpgradeSite, { stderr }: CommandResult): Promise<void> {
  const [, args = ""] = /To go back.*`patina fleet upgrade (.+)`/.exec(stderr) ?? [];
  expectExit(await fleet.upgrade(args), 0, "downgrade to");
}

async function tryBrokenPackage(fleet: UpgradeSite): Promise<void> {
  const broken = await fleet.brokenIn("global", "regional");
  await expectUnchanged(fleet, ["iad-2", "iad-3"], async () => {
    const stopped = /upgrade-failed: stopped at router-1 .* keeps exiting/;
    expectExit(await fleet.upgrade(broken), FAILED, stopped, "planted fault");
    const repeated = await fleet.upgrade(broken);
    expectExit(repeated, FAILED, stopped);
    await goBack(fleet, repeated);
  });
  await fleet.expectVersion(fleet.released, ALL_UNITS);
}

/** The routers have brought the package to every host by the time that the first worker fails. */
async function tryBrokenWorker(fleet: UpgradeSite): Promise<void> {
  const failed = await fleet.upgrade(await fleet.brokenIn("regional"));
  expectExit(failed, FAILED, /stopped at iad-1 .* keeps exiting\n.*if they restart: iad-2, iad-3/);
  await fleet.expectVersion(fleet.released, WORKER_UNITS, ["iad-2", "iad-3"]);
  await goBack(fleet, failed);
  await fleet.expectVersion(fleet.released, ALL_UNITS);
}

/** Each agent's turn is interrupted, at another step and in another way. */
async function upgradeWithInterruptions(fleet: UpgradeSite): Promise<void> {
  // The host's own processes for this connection are killed while dpkg is at work.
  const cutConnection = `ssh root@iad-2.internal 'until pid=$(pidof -s apt-get) && pidof dpkg; do sleep 0.1; done
    until grep -q ^sshd /proc/$pid/comm; do pid=$(sed -n "s/^PPid:\\s*//p" /proc/$pid/status); done; kill -KILL $pid'`;
  const untilNewAgent = `ssh root@iad-2.internal 'until [ /proc/$(systemctl show --value -p MainPID patina-regional@iad)/exe \\
    -ef /usr/lib/patina/current/node ]; do sleep 0.1; done'`;
  const interruptions = [
    ["iad-1.internal: installing", CTRL_C, INTERRUPTED],
    ["iad-2.internal: installing", cutConnection, UNREACHABLE],
    ["iad-3.internal: restarting patina-global", "kill -KILL -- -$job", KILLED],
    ["iad-1.internal: patina-regional@iad.service is ready", CTRL_C, INTERRUPTED],
    ["iad-2.internal: restarting patina-regional", `${untilNewAgent}; ${CTRL_C}`, INTERRUPTED],
    ["iad-3.internal: restarting patina-register", CTRL_C, INTERRUPTED],
  ] as const;
  for (const [line, strike, status] of interruptions)
    expectExit(await fleet.upgradeUntil(fleet.present, line, strike), status, line);
  await expectUnchanged(fleet, ["iad-1", "iad-2"], async () => expectExit(await fleet.upgrade(fleet.present), 0));
  await fleet.expectVersion(fleet.present, ALL_UNITS);
  await expectUnchanged(fleet, HOSTS, async () => expectExit(await fleet.upgrade(fleet.present), 0, "already have"));
}

async function tryForbiddenDowngrade(fleet: UpgradeSite): Promise<void> {
  const { site } = fleet;
  await site
    .host("iad-1")
    .run("cp /etc/patina/iad.register.env . && sed -i 's/--services/--later &/' /etc/patina/iad.register.env");
  await site.host("iad-2").run("echo PATINA__LATER_VARIABLE=1 >/etc/patina/global.env");
  await site.host("iad-3").run("echo 'later_key = true' >/etc/patina/iad.local.toml");
  const obstacles = [/iad-1.internal: .*--later/, /iad-2.internal: .*later_variable/i, /iad-3.internal: .*later_key/];
  await expectUnchanged(fleet, HOSTS, async () =>
    expectExit(await fleet.upgrade(fleet.released), REFUSED, ...obstacles),
  );
  await site.host("iad-1").run("cp iad.register.env /etc/patina/");
  await site.host("iad-2").run("rm /etc/patina/global.env");
  await site.host("iad-3").run("rm /etc/patina/iad.local.toml");
}

async function tryAccessSettings(fleet: UpgradeSite): Promise<void> {
  const host = fleet.site.host("iad-2");
  await host.run("cp /etc/patina/iad.toml . && sed -i '/^access = /d' /etc/patina/iad.toml");
  await expectUnchanged(fleet, HOSTS, async () =>
    expectExit(await fleet.upgrade(fleet.present), REFUSED, /iad-2.internal: .*add the line `access = "open"`/),
  );
  await host.run("cp iad.toml /etc/patina/");
  const settings = `api.anonymous = "discover"\ncorrosion.address = "iad-2.internal:8082"`;
  await host.run(`echo '${settings}' >/etc/patina/iad.local.toml`);
  expectExit(await fleet.upgrade(fleet.present, "--dry-run"), 0, /refuse some clients of iad-2.internal: corrosion/);
  await host.run("rm /etc/patina/iad.local.toml");
}

async function upAndDownUnderTraffic(): Promise<void> {
  const fleet = await UpgradeSite.start({ hasRouters: true });
  await fleet.serveHello();
  await fleet.site.run("patina apps local add db");
  await expectUnchanged(fleet, HOSTS, async () => {
    const order = /checkpoint of global[^]*router-1[^]*router-2[^]*router-3[^]*iad-1[^]*iad-2[^]*iad-3/;
    expectExit(await fleet.upgrade(fleet.present, "--dry-run"), 0, order, "Nothing was changed");
  });
  await tryAccessSettings(fleet);
  await fleet.underTraffic(async () => {
    await tryBrokenPackage(fleet);
    await tryBrokenWorker(fleet);
    await upgradeWithInterruptions(fleet);
    await tryForbiddenDowngrade(fleet);
    const downgrade = await fleet.upgrade(fleet.released, "--ssh-user admin -o json");
    expectExit(downgrade, 0);
    expect(JSON.parse(downgrade.stdout)).toMatchObject({
      direction: "downgrade",
      checkpoints: [{ id: expect.any(String) }, { id: expect.any(String) }],
      agents: Array.from({ length: 6 }, () => ({ outcome: "done" })),
    });
    await fleet.expectVersion(fleet.released, ALL_UNITS);
  });
  await fleet.site.eventually("patina status", /iad +3 of 3[^]*global +3 of 3/);
  expect(await fleet.site.run("patina apps local list")).toMatch(/\bdb\b/);
  const events = await fleet.site.run("patina events --action upgrade");
  for (const file of [fleet.present, fleet.released]) expect(events).toContain(`to ${versionOf(file)}`);
}

async function tryRefusals(fleet: UpgradeSite): Promise<void> {
  const distant = await fleet.variant("distant", "sed -i 's/^Version: .*/Version: 0.99.0-1/' DEBIAN/control");
  await expectUnchanged(fleet, HOSTS, async () => {
    expectExit(await fleet.upgrade(distant), REFUSED, "more than one release away");
    await withoutStore(fleet, async () => {
      const { status, stderr } = await fleet.upgrade(fleet.present);
      expect(status).not.toBe(0);
      expect(stderr).toMatch(/the checkpoint of iad failed[^]*--without-checkpoint iad/);
    });
    expectExit(await fleet.upgrade(fleet.present, "--without-checkpoint fra"), USAGE, "lists no agent of fra");
  });
}

/** iad-3 has failed and iad-2 is disabled, so iad-1 may be restarted only after iad-3 is back. */
async function upgradeDamagedRegion(fleet: UpgradeSite): Promise<void> {
  const { site } = fleet;
  await site.host("iad-2").run(`systemctl disable --now ${WORKER_UNITS}`);
  await site.host("iad-3").run("systemctl stop patina-regional@iad ssh");
  await expectUnchanged(fleet, HOSTS, async () =>
    expectExit(await fleet.upgrade(fleet.present), REFUSED, "iad-1 is the last healthy agent"),
  );
  await site.host("iad-3").run("systemctl start ssh");
  const order = /iad-3 of iad \(1 of 3\)[^]*iad-1 of iad \(2 of 3\)/;
  const upgrade = await fleet.upgrade(fleet.present, "--reason planned --without-checkpoint iad");
  expectExit(upgrade, 0, "take no checkpoint of iad", order);
  expect(upgrade.stderr).not.toContain("taking a checkpoint");
  await fleet.expectVersion(fleet.present, WORKER_UNITS, ["iad-1", "iad-3"]);
  expect((await site.host("iad-2").attempt(`systemctl is-active ${WORKER_UNITS}`)).stdout).toBe("inactive\ninactive\n");
  expect(await site.run("patina events --action upgrade")).toMatch(/upgrade[^]*planned/);
  await site.host("iad-2").run(`systemctl enable --now ${WORKER_UNITS}`);
  await fleet.expectVersion(fleet.present, WORKER_UNITS);
}

/** The package has the version that the hosts already run, so only its build tells it apart. */
async function replaceBrokenBuild(fleet: UpgradeSite): Promise<void> {
  const broken = await fleet.brokenIn("regional");
  await fleet.site.eventually(`patina fleet upgrade --dry-run ${fleet.present} 2>&1`, /change nothing/);
  await expectUnchanged(fleet, ["iad-2", "iad-3"], async () => {
    expectExit(await fleet.upgrade(broken), FAILED, "switch to this build", /stopped at iad-1 .* keeps exiting/);
    // This leaves the package half installed, as a power cut would.
    const killDpkg = `ssh root@iad-1.internal 'until [ -e /usr/lib/patina/package/node.dpkg-new ]; do sleep 0.05; done
      kill -KILL $(cat /proc/$(pidof -s apt-get)/task/*/children)'`;
    expectExit(await fleet.upgradeUntil(fleet.present, "iad-1.internal: installing", killDpkg), FAILED);
    expectExit(await fleet.upgrade(fleet.present), 0);
  });
}

/** The agent crashes only once it has counted as ready, when its registrar is restarted. */
async function tryLateCrash(fleet: UpgradeSite): Promise<void> {
  const late = await fleet.variant("late", "touch usr/lib/patina/package/late");
  const crash = "ssh root@iad-1.internal systemctl kill --signal KILL patina-regional@iad";
  await expectUnchanged(fleet, ["iad-2", "iad-3"], async () => {
    const result = await fleet.upgradeUntil(late, "iad-1.internal: restarting patina-register", crash);
    expectExit(result, FAILED, /stopped at iad-1 .*patina-regional@iad.service has exited since it became ready/);
  });
  await fleet.site.host("iad-2").run("apt-mark hold patina");
  await expectUnchanged(fleet, HOSTS, async () => {
    expectExit(await fleet.upgrade(late, "--skip iad-9"), USAGE, "does not list iad-9");
    expectExit(await fleet.upgrade(late, "--skip iad-3"), 0, "All hosts that were not skipped");
    const plan = await fleet.upgrade(late, "--skip iad-3 --dry-run");
    expectExit(plan, 0, /skip iad-2 of iad: .*apt-mark unhold/, /skip iad-3 of iad: --skip/);
  });
  await fleet.site.host("iad-2").run("apt-mark unhold patina");
  expectExit(await fleet.upgrade(fleet.present), 0);
}

async function tryDuringRestore(fleet: UpgradeSite): Promise<void> {
  const { site } = fleet;
  for (const name of HOSTS) await site.host(name).run("systemctl stop patina-regional@iad");
  await site.eventually("patina region restore --region iad --from latest --replace");
  expectExit(await fleet.upgrade(fleet.released), REFUSED, "a restore of iad is unfinished");
  for (const name of HOSTS) await site.host(name).run("systemctl start --no-block patina-regional@iad");
  await site.eventually(`patina fleet upgrade --dry-run ${fleet.present} 2>&1`, /change nothing/);
}

/** iad-2 enrols itself anew, iad-3 refuses SSH, and the store is broken. */
async function downgradeWhatIsReachable(fleet: UpgradeSite): Promise<void> {
  const { site } = fleet;
  const enrolled = site.host("iad-2");
  await enrolled.run("systemctl stop patina-{drain,register,regional}@iad && rm -r /etc/patina/* /var/lib/patina/iad");
  await site.eventually("patina workers remove iad-2 --revoke");
  await site.run("patina fleet add iad-1 --region iad --address iad-1.internal --signer --ssh");
  await enrolled.run("patina join https://iad-1.internal:8080 --name enrolled --token-file -", {
    input: await site.run("patina fleet token --region iad"),
  });
  await site.host("iad-3").run("systemctl stop ssh");
  await site.eventually(`patina fleet upgrade --dry-run ${fleet.present} 2>&1`, /change nothing[^]*skip enrolled/);
  await expectUnchanged(fleet, ["iad-2", "iad-3"], async () =>
    withoutStore(fleet, async () => {
      const texts = ["skip enrolled of iad", "skip iad-3 of iad", "although the checkpoint of iad failed"];
      expectExit(await fleet.upgrade(fleet.released), UNREACHABLE, ...texts);
    }),
  );
  await fleet.expectVersion(fleet.released, WORKER_UNITS, ["iad-1"]);
}

async function damagedFleet(): Promise<void> {
  const fleet = await UpgradeSite.start({ hasRouters: false });
  await tryRefusals(fleet);
  await upgradeDamagedRegion(fleet);
  await replaceBrokenBuild(fleet);
  await tryLateCrash(fleet);
  await tryDuringRestore(fleet);
  await downgradeWhatIsReachable(fleet);
}

const CASES = [
  ["a fleet with routers is upgraded and downgraded without a failed request or a lost write", upAndDownUnderTraffic],
  ["a damaged fleet is changed only as far as that is safe", damagedFleet],
] as const;

test.for(thisPartOf(CASES))("%s", { ...NEEDS, timeout: 2_400_000 }, async ([, run]) => {
  await expect(run()).resolves.toBeUndefined();
});

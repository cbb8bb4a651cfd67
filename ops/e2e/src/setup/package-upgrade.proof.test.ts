/** Fleets that were set up with a released Debian package and a shared directory are upgraded, and then reconfigured. */
import { needs, needsAll } from "@patina/base/testing";
import { LAST_RELEASE, manualBlocks, needsRelease, SystemdHosts } from "@patina/testkit";
import { expect, onTestFinished, test } from "vitest";
import { DebianSite, OPERATOR, presentPackage, releasedPackage } from "../testing/debian-site.ts";
import { needsScriptPackages, packScripts, unpackAt } from "../testing/script-packages.ts";

const NEEDS = needsAll(needs("git", "dpkg-shlibdeps"), needsRelease(LAST_RELEASE), needsScriptPackages());
const LONG = { ...NEEDS, timeout: 1_200_000 };
/** Running agents can move to this directory, because their units may always write there. */
const MOUNT_NEXT_STORE = "mount --mkdir --bind /mnt/shared/next /var/lib/patina-checkpoints";

const AS_APPLICATION = "runuser -u application --";
/** Lists the files that a member of the socket's group can change, or can read although they may hold a secret. */
const OPEN_TO_APPLICATION = `cd / && find /etc/patina /var/lib/patina ! -type s ! -type l | ${AS_APPLICATION} sh -c '
  while read -r path; do
    [ ! -w "$path" ] || echo "$path"
    case $path in *.crt | *.toml) ;; *) [ ! -f "$path" ] || [ ! -r "$path" ] || echo "$path" ;; esac
  done'`;

async function expectOnlySocket(site: DebianSite, name: string): Promise<void> {
  const host = site.host(name);
  expect(await host.run(OPEN_TO_APPLICATION)).toBe("");
  if (name.startsWith("iad"))
    await host.run(
      `${AS_APPLICATION} curl -fsS --unix-socket /var/lib/patina/iad/api.sock http://localhost/v1/members`,
    );
}

let built: Promise<string> | undefined;

/** A host's name begins with its cluster. */
async function upgradedFleet(...names: string[]): Promise<DebianSite> {
  const packages = [await releasedPackage(), await (built ??= presentPackage())];
  const site = await DebianSite.start(...names);
  const [released, present] = packages.map((file, n) => site.hosts.share(file, `${n}.deb`));
  const [onHost, onLaptop, once] = manualBlocks("operate/backups#Using a shared directory", "sh");
  await site.laptop.run(`apt-get install -y ${released}\n${onLaptop}${once}`, { env: { OPERATOR } });
  await site.laptop.run(`install --directory --mode 2770 --group patina-store /mnt/shared/next\n${MOUNT_NEXT_STORE}`);
  await site.run("patina fleet init --region iad --checkpoints file:///mnt/shared/patina");
  for (const name of names) {
    await site.host(name).run(`apt-get install -y ${released}\n${onHost}${MOUNT_NEXT_STORE}`);
    await site.run(`patina fleet add ${name} --region ${name.replace(/-\d$/, "")} --address ${name}.internal
      ssh root@${name}.internal 'umask 077; patina join -' <${name}.machine`);
  }
  await site.run(
    `patina exec --fleet patina-fleet --region iad "INSERT INTO machines (id, app, state) VALUES ('kept', 'shop', 'started')"`,
  );
  await site.laptop.run(`apt-get install -y ${present}`);
  for (const name of names) {
    const host = site.host(name);
    await host.run("useradd --groups patina application");
    await host.run(`apt-get install -y ${present}`);
    // The released agent is still running.
    await expectOnlySocket(site, name);
    await host.run(`systemctl restart patina-${name.startsWith("global") ? "global" : "regional@iad"}`);
    await expectOnlySocket(site, name);
  }
  await site.eventually("patina status");
  await site.run("sudo patina checkpoint share file:///mnt/shared/patina --group patina-store");
  return site;
}

async function rotateAndMove(site: DebianSite, ...clusters: string[]): Promise<void> {
  for (const cluster of clusters) {
    // A round is refused until the agents have loaded the files of the round before.
    for (const round of [1, 2, 3])
      await site.eventually(`patina fleet rotate --region ${cluster} --ssh 2>&1`, new RegExp(`Round ${round} of 3`));
  }
  await site.eventually("patina status");
  await site.run("patina fleet move-store file:///var/lib/patina-checkpoints --encrypt --ssh");
  await site.eventually("patina checkpoint create --region iad");
  await site.eventually("patina status");
}

test(
  "a router of the last release keeps its host and user, and a second one joins the worker's host",
  LONG,
  async () => {
    const site = await upgradedFleet("global-1", "iad-1");
    await site.run("patina checkpoint create --global");
    await site.host("iad-1").run("echo SECRET=1 >/etc/patina/iad.env");
    await site.run("patina fleet add router-2 --global --address iad-1.internal --ssh");
    await site.expectSeparated("iad-1", "iad");
    await rotateAndMove(site, "--global", "--region iad");
    await site.expectSeparated("iad-1", "iad");
    await expectOnlySocket(site, "iad-1");
    expect(await site.host("global-1").run("systemctl show --value -p User patina-global")).toBe("patina\n");
    await site.eventually("ssh root@global-1.internal patina status", /global +2 of 2/);
    await site.eventually("patina apps resolve shop", /kept/);

    await site.run("patina region add --region ewr && patina fleet renew --global --ssh");
    await site.run("patina region split ewr --region iad --worker iad-1 --ssh");
    await site.expectSeparated("iad-1", "ewr");
    expect((await site.host("iad-1").attempt("systemctl is-active patina-regional@iad")).stdout).toBe("inactive\n");
  },
);

test(
  "a region of the last release without routers becomes standalone, and enrols and removes a host",
  LONG,
  async () => {
    const site = await upgradedFleet("iad-1", "iad-2");
    const lookup = (name: string): string =>
      `ssh root@${name}.internal curl -s --unix-socket /var/lib/patina/iad/api.sock http://localhost/v1/apps/none/endpoints`;
    expect(await site.run(lookup("iad-1"))).toContain("unknown");
    await site.run(
      "patina fleet init --standalone --register '--services /etc/patina/services' && patina fleet renew --ssh",
    );
    await site.eventually(lookup("iad-1"), /absent/);
    await rotateAndMove(site, "--region iad");
    await site.eventually("patina apps resolve shop", /kept/);

    // A failing join keeps the change from the later hosts.
    await site.host("iad-1").run("echo 'nonsense = true' >/etc/patina/iad.local.toml");
    expect(await site.attempt("patina fleet renew --ssh")).toMatchObject({
      status: 1,
      stderr: expect.stringContaining("2 of 2 agents did not join"),
    });
    await site.host("iad-1").run("rm /etc/patina/iad.local.toml");

    const host = site.host("iad-2");
    await host.run("systemctl stop patina-{drain,register,regional}@iad && rm -r /etc/patina/* /var/lib/patina/iad");
    await site.eventually("patina workers remove iad-2 --revoke");
    await site.run("patina fleet add iad-1 --region iad --address iad-1.internal --signer --ssh");
    await host.run("patina join https://iad-1.internal:8080 --name enrolled --token-file -", {
      input: await site.run("patina fleet token --region iad"),
    });
    await site.eventually(lookup("iad-2"), /absent/);
    await host.run("systemctl is-active patina-register@iad");
    for (const name of ["iad-1", "iad-2"]) await expectOnlySocket(site, name);
  },
);

// These releases left keys that the socket's group can read. Each recording is from a worker under a real systemd.
test.each(["00e4f0f2", "6f3983d82"] as const)(
  "an upgrade closes the files that %s has left open",
  LONG,
  async (release) => {
    const hosts = await SystemdHosts.start(["iad-1"]);
    onTestFinished(async () => hosts.stop());
    const host = hosts.host("iad-1");
    await packScripts(host, release);
    await host.run("dpkg --install 1.deb && useradd --groups patina application");
    await unpackAt(host, `${release}-installed`, "--directory /");
    expect(await host.run(OPEN_TO_APPLICATION)).toContain("member.key");

    await host.run("dpkg --install 2.deb");
    expect(await host.run(OPEN_TO_APPLICATION)).toBe("");
    await host.run(
      "runuser -u patina -- test -r /etc/patina/tls/iad/member.key -a -w /var/lib/patina/iad/node/state.db",
    );
  },
);

/** Follows the first steps as printed, on bare hosts with the built Debian package. Only the bucket's URL is replaced. The fleet then meets faults. */
import { needs, needsAll, thisPartOf } from "@patina/base/testing";
import { needsSystemdHosts } from "@patina/testkit";
import { expect, test } from "vitest";
import { expectSmoothRollback } from "../testing/debian-rollback.ts";
import { DebianSite, presentPackage, SETTLES_WITHIN_MS, withOwnBucket } from "../testing/debian-site.ts";
import { firstFile, ONE_REGION, ROUTERS, SECOND_REGION } from "../testing/first-steps.ts";

const NEEDS = needsAll(needs("minio", "dpkg-shlibdeps"), needsSystemdHosts());
/** With the command that builds the package, these make twelve. */
const COMMANDS_MAX = 11;
/** The secret has the characters that an environment file must escape. */
const KEYS = { AWS_ACCESS_KEY_ID: "first-steps", AWS_SECRET_ACCESS_KEY: 'a$b"c\\d#e`f/g+h' };
const PROXY = "http://iad-1.internal:8000/";
const IAD = ["iad-1", "iad-2", "iad-3"];
const BOTH_MACHINES = /started +iad-2[^]*started +fra-1/;

let site: DebianSite;

/** A command that only reads is repeated until it prints the next of `outputs`. Every other command must succeed at once. */
async function follow(section: string, ...outputs: RegExp[]): Promise<void> {
  for (const line of site.open(`../guide/${section}`).left) {
    if (/^(curl|patina status|patina apps)/.test(line)) await site.eventually(line, outputs.shift());
    else await site.run(withOwnBucket(line));
  }
  expect(outputs).toEqual([]);
}

async function untilWell(): Promise<void> {
  await site.eventually("patina apps resolve hello --near iad", BOTH_MACHINES);
  await site.eventually("patina status", /iad +3 of 3[^]*global +4 of 4/);
}

async function expectSeedWithoutRestart(): Promise<void> {
  const first = site.host("iad-1");
  expect(await first.run("grep ^seeds /etc/patina/iad.toml")).toContain("iad-2.internal");
  const startedUsAt = async (name: string): Promise<number> =>
    Number(await site.host(name).run("systemctl show --value -p ExecMainStartTimestampMonotonic patina-regional@iad"));
  // The hosts share one kernel, and therefore one monotonic clock.
  expect(await startedUsAt("iad-1")).toBeLessThan(await startedUsAt("iad-2"));
}

async function useSharedHost(): Promise<void> {
  const host = site.host("iad-3");
  await site.expectSeparated("iad-3", "iad");
  expect(await host.run("stat -c '%U %a' /etc/patina/{iad,global}.env")).toBe("root 600\nroot 600\n");
  await site.eventually("ssh root@iad-3.internal patina status", /iad +3 of 3/);
  await host.run("patina workers drain --self && patina workers resume --self");
  const write = `curl -s --unix-socket /var/lib/patina/global/api.sock --json '["SELECT 1"]' http://localhost/v1/transactions`;
  expect(await host.run(write)).toContain("this request needs the write permission");
  await host.run("systemctl reload patina-regional@iad patina-global");
  await untilWell();
  expect(await host.run("journalctl --quiet --identifier patina-global")).not.toBe("");
}

async function losePower(): Promise<void> {
  await site.host("iad-2").powerOff();
  await site.eventually(`curl -fsS ${PROXY}`);
  const renewed = await site.attempt("patina fleet renew --region iad --ssh-user admin");
  expect(renewed).toMatchObject({ status: 4, stdout: "iad-2.internal machines/iad/iad-2.machine\n" });
  await site.host("iad-2").powerOn();
  await untilWell();
  await site.expectSeparated("iad-2", "iad");
}

async function loseRegion(): Promise<void> {
  await site.run(`patina exec --region fra "INSERT INTO machines (id, app) VALUES ('kept', 'shop')"`);
  await site.run("patina checkpoint create --region fra");
  await site.host("fra-1").powerOff();
  // These are refused until the other agents miss the host too.
  await site.eventually("patina workers remove router-4 --global --revoke");
  await site.eventually("patina workers remove fra-1 --region fra --revoke");
  const page = site.open("lost-region#On new hosts, or from an earlier time");
  page.skipTo("patina region restore");
  await page.next("region restore", { REGION: "fra" });
  await page.next("region restore", { REGION: "fra" });
  await site.run("patina fleet add fra-2 --region fra --address fra-2.internal --ssh --install ./patina_*.deb");
  await site.run("patina workers remove fra-1");
  page.skipTo("patina verify");
  await page.next("verify");
  expect(page.left).toEqual([]);
  expect(await site.run('patina query --region fra "SELECT id FROM machines"')).toContain("kept");
  const status = async (): Promise<string> => (await site.attempt("patina status -o json")).stdout;
  await expect.poll(status, { timeout: SETTLES_WITHIN_MS }).toContain("routers-in-one-region");
}

test.for(thisPartOf(["bookworm", "trixie"] as const))(
  "three bare hosts with Debian %s serve a request, grow to two regions, and survive faults",
  { ...NEEDS, timeout: 1_800_000 },
  async (suite) => {
    const deb = await presentPackage();
    site = await DebianSite.startOn({ suite }, "iad-1", "iad-2", "iad-3", "fra-1", "fra-2");
    await site.startBucket(KEYS);
    await site.run(`cp ${site.hosts.share(deb)} .`);
    await site.run("cat >hello.toml", firstFile("toml"));
    await site.run("cat >haproxy.cfg", firstFile("haproxy"));

    expect(site.open(`../guide/${ONE_REGION}`).left.slice(0, COMMANDS_MAX)).toContain(`curl -fsS ${PROXY}`);
    await follow(ONE_REGION, /Welcome to nginx/, /iad +3 of 3/, /started +iad-2/);
    await expectSeedWithoutRestart();
    expect(await site.host("iad-1").run("patina status && patina apps resolve hello")).toMatch(/iad +3 of 3[^]*iad-2/);
    // HAProxy's main process stays root, and its child serves the requests.
    const uids = await site.host("iad-1").run("for pid in $(pidof haproxy); do grep ^Uid /proc/$pid/status; done");
    expect(uids).toMatch(/^Uid:\s+[1-9]/m);
    await expectSmoothRollback(site, { region: "iad", workers: IAD, proxy: PROXY });
    await site.expectNoFailedRequest(PROXY, async () => follow(ROUTERS));
    await follow(SECOND_REGION, BOTH_MACHINES, /Welcome to nginx/, /global +4 of 4/);
    expect(await site.run("find . -name '*.machine'")).toBe("");

    // The proxy's only machine now runs in `fra`, which is a region of one host.
    for (const region of ["iad", "fra"])
      await expectSmoothRollback(site, { region, workers: [...IAD, "fra-1"], proxy: PROXY });

    await site.host("iad-2").run("systemctl start nginx");
    await useSharedHost();
    await site.expectNoFailedRequest(PROXY, async () => {
      await site.host("iad-2").reboot();
      await untilWell();
    });
    await losePower();
    await site.expectNoFailedRequest(PROXY, loseRegion);
  },
);

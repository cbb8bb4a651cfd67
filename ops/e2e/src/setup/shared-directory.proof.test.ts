/** Follows the page on shared directories as printed, under real systemd with the real units. The user `patina` has another id on each host. */
import { must } from "@patina/base";
import {
  type CommandResult,
  expectThat,
  manualBlocks,
  needsSystemdHosts,
  outputOf,
  Runbook,
  type SystemdHost,
  SystemdHosts,
  until,
} from "@patina/testkit";
import { describe, expect, onTestFinished, test } from "vitest";

const PAGE = "operate/backups";
const DIRECTORY = "/mnt/shared/patina";
const OPERATOR = "operator1";
const HOME = `/home/${OPERATOR}`;
/** The first run downloads Debian. */
const LONG = { timeout: 1_200_000 };
const WITHIN_MS = 120_000;
const EXIT_CONFIG = 78;

/** The operator's computer, and hosts whose names begin with their cluster. */
class Site {
  readonly #hosts: SystemdHosts;
  readonly laptop: SystemdHost;

  private constructor(hosts: SystemdHosts) {
    this.#hosts = hosts;
    this.laptop = hosts.host("laptop");
  }

  static async start(...names: string[]): Promise<Site> {
    const hosts = await SystemdHosts.start(["laptop", ...names]);
    onTestFinished(async () => hosts.stop());
    for (const [n, name] of names.entries()) await hosts.host(name).run(`useradd --system --uid ${900 + n} patina`);
    const site = new Site(hosts);
    await site.laptop.run(`useradd --create-home ${OPERATOR}`);
    await site.operate(`fleet init --region iad --checkpoints file://${DIRECTORY}`);
    return site;
  }

  host(name: string): SystemdHost {
    return this.#hosts.host(name);
  }

  async attempt(words: string, user = OPERATOR): Promise<CommandResult> {
    const env = { PATINA_IDENTITY: `${HOME}/patina-fleet/operator`, PATINA_FLEET: `${HOME}/patina-fleet` };
    return this.laptop.attempt(`patina ${words}`, { user, env });
  }

  async operate(words: string, user = OPERATOR): Promise<string> {
    return outputOf(this.attempt(words, user));
  }

  /** Returns the host file. */
  async add(name: string): Promise<string> {
    const cluster = name.startsWith("global") ? "--global" : "--region iad";
    await this.operate(`fleet add ${name} ${cluster} --address ${this.host(name).address}`);
    return this.laptop.run(`cat ${HOME}/${name}.machine`);
  }

  async join(name: string, hostFile: string): Promise<CommandResult> {
    return this.host(name).attempt("patina join - --wait 30s", { input: hostFile });
  }

  async addAndJoin(name: string): Promise<void> {
    const { status, stderr } = await this.join(name, await this.add(name));
    expectThat(status === 0 && !stderr.includes("EACCES"), `${name} joins without a complaint: ${stderr}`);
  }

  async writeAndCheckpoint(id: string): Promise<void> {
    await this.operate(`exec --region iad "INSERT INTO machines (id, app) VALUES ('${id}', 'shop')"`);
    await this.operate("checkpoint create --region iad");
  }

  async untilSucceeds(words: string): Promise<string> {
    let last: CommandResult = { status: 1, stdout: "", stderr: "" };
    const succeeds = async (): Promise<boolean> => (last = await this.attempt(words)).status === 0;
    await until(() => `patina ${words}: ${last.stdout}${last.stderr}`, succeeds, WITHIN_MS);
    return last.stdout;
  }

  async expectRows(...ids: string[]): Promise<void> {
    const rows = await this.untilSucceeds('query --region iad "SELECT id FROM machines"');
    for (const id of ids) expectThat(rows.includes(id), `the row ${id} is in ${rows}`);
  }
}

function stepsOf(section: string): (step: number) => string {
  const blocks = manualBlocks(`${PAGE}#${section}`, "sh");
  return (step) => must(blocks[step - 1], `step ${step} of ${section}`);
}

function repairIn({ stdout, stderr }: CommandResult): string {
  return must(/As root, run `([^`]+)`/.exec(stdout + stderr)?.[1], `a repair in ${stdout}${stderr}`);
}

/** The runbook's steps for new hosts. */
async function replaceLostHost(site: Site, lost: string, next: string, user: string): Promise<void> {
  await site.host(lost).powerOff();
  // The command refuses until the router misses the region too.
  await site.untilSucceeds(`workers remove ${lost} --region iad --revoke`);
  const page = new Runbook("lost-region#On new hosts, or from an earlier time", async (...words) =>
    site.attempt(words.join(" "), words[0] === "region" ? user : OPERATOR),
  );
  page.skipTo("patina region restore");
  await page.next("region restore", { REGION: "iad" });
  await page.next("region restore", { REGION: "iad" });
  await site.addAndJoin(next);
  page.skipTo("patina verify");
  await page.next("verify");
  expect(page.left).toEqual([]);
}

describe("under systemd", needsSystemdHosts(), () => {
  const setUp = stepsOf("Using a shared directory");

  test("a new store serves all hosts, and an ordinary user and root each restore a lost region", LONG, async () => {
    const names = ["global-1", "iad-1", "iad-2", "iad-3"];
    const site = await Site.start(...names);
    for (const name of names) await site.host(name).run(setUp(1));
    await site.laptop.run(setUp(2), { env: { OPERATOR } });
    await site.laptop.run(setUp(3));
    await site.laptop.run(setUp(4), { user: OPERATOR });
    for (const name of ["global-1", "iad-1"]) await site.addAndJoin(name);

    await site.writeAndCheckpoint("first");
    await replaceLostHost(site, "iad-1", "iad-2", OPERATOR);
    await site.expectRows("first");
    await site.writeAndCheckpoint("second");
    await replaceLostHost(site, "iad-2", "iad-3", "root");
    await site.expectRows("first", "second");
    await site.writeAndCheckpoint("third");

    const rights = await site.laptop.run(`find ${DIRECTORY} -name .tmp -prune -o -printf '%g %m\\n' | sort --unique`);
    expect(rights).toBe("patina-store 2770\npatina-store 660\n");
    const limits = await site.host("iad-3").run("systemctl show -p UMask,RestrictSUIDSGID patina-regional@iad");
    expect(limits.split("\n")).toEqual(expect.arrayContaining(["UMask=0077", "RestrictSUIDSGID=yes"]));
  });

  test("root restores in a private store, and the repair then opens it to a second host", LONG, async () => {
    const site = await Site.start("iad-1", "iad-2");
    const [first, second] = [site.host("iad-1"), site.host("iad-2")];
    await first.run(`install --directory --owner patina ${DIRECTORY}`);
    await site.addAndJoin("iad-1");
    await site.writeAndCheckpoint("first");
    await site.operate("region restore --region iad --from latest --replace", "root");
    await site.expectRows("first");
    await site.writeAndCheckpoint("second");

    // A host that can copy from a member joins in spite of its store.
    const joined = await site.join("iad-2", await site.add("iad-2"));
    expect(joined).toMatchObject({ status: 0, stderr: expect.stringMatching(/as the user patina, .*EACCES/) });
    const check = "patina config check /etc/patina/iad.toml";
    expect(await second.attempt(check)).toMatchObject({ status: EXIT_CONFIG });

    const statusText = async (): Promise<string> => (await site.attempt("status")).stdout.replaceAll(/\s+/g, " ");
    await expect.poll(statusText, { timeout: WITHIN_MS }).toContain("usermod --append --groups patina-store patina");

    const repair = stepsOf("Repairing a shared directory");
    await first.run(setUp(1) + repair(1));
    await second.run(setUp(1));
    await site.laptop.run(setUp(2), { env: { OPERATOR } });
    await first.run(repair(2));
    // The second agent has not been restarted, so it still lacks the group.
    const stale = await second.attempt(check);
    expect(stale.status).toBe(EXIT_CONFIG);
    await second.run(must(/`(systemctl restart \S+)`/.exec(stale.stdout + stale.stderr)?.[1], "a restart"));
    await second.run(check);
    await site.writeAndCheckpoint("third");
    await site.untilSucceeds("status");
    expect(await site.operate("region restore --region iad --from latest --dry-run -o json")).toMatch(
      /"rows": *\{[^}]*"machines": *3\b/,
    );
  });

  test("the hints of join and of a waiting agent repair the store as printed", LONG, async () => {
    const site = await Site.start("global-1", "iad-1");
    const [router, worker] = [site.host("global-1"), site.host("iad-1")];
    await router.run(`mkdir ${DIRECTORY}`);

    // The empty directory could be a mount point, so the agent starts, and waits.
    const waited = await router.attempt("patina join - --wait 2s", { input: await site.add("global-1") });
    expect(waited).toMatchObject({ status: 4, stderr: expect.not.stringContaining("gossip.seeds") });
    const whileWaiting = waited.stderr.slice(waited.stderr.indexOf("waits for its store"));
    await router.run(`${repairIn({ ...waited, stderr: whileWaiting })}\nsystemctl restart patina-global`);

    const hostFile = await site.add("iad-1");
    const refused = await site.join("iad-1", hostFile);
    expect(refused.status).toBe(EXIT_CONFIG);
    await worker.run(repairIn(refused));
    await outputOf(site.join("iad-1", hostFile));
    await site.writeAndCheckpoint("first");
    await site.untilSucceeds("status");
  });
});

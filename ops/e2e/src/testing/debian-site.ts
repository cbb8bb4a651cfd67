/** Bare Debian hosts with systemd and SSH, and the computer of an operator who is an ordinary user with sudo. */
import { execFileSync } from "node:child_process";
import { existsSync, readdirSync, statSync } from "node:fs";
import { machine } from "node:os";
import { join } from "node:path";
import { must } from "@patina/base";
import {
  buildRelease,
  CHECKOUT,
  type CommandResult,
  expectThat,
  LAST_RELEASE,
  outputOf,
  Runbook,
  runCommand,
  type Software,
  type SystemdHost,
  SystemdHosts,
  until,
} from "@patina/testkit";
import { onTestFinished } from "vitest";

export const OPERATOR = "alice";
export const SETTLES_WITHIN_MS = 120_000;
const BUCKET_URL = "http://laptop.internal:9000";
/** The last release builds its package with the first compiler and libraries that it finds, but the package must run on Debian. */
const DEBIAN_TOOLCHAIN = ["CC=/usr/bin/gcc", "CXX=/usr/bin/g++", `LD_LIBRARY_PATH=/usr/lib/${machine()}-linux-gnu`];

/** The release step `deb`, without the tools that the other steps need. */
const PACK_SCRIPT = `import { mkdtempSync } from "node:fs";
import { layOutDebian, packDebian } from "./ops/dev/release/debian.mjs";
import { pinnedNode } from "./ops/dev/release/nodes.mjs";
import { packNpm } from "./ops/dev/release/packages.mjs";
import { out } from "./ops/dev/release/run.mjs";
const node = pinnedNode(process.arch, mkdtempSync(out + "/pinned-") + "/node");
packDebian(layOutDebian(packNpm(), node), 1, out);`;

function packageIn(checkout: string): string | undefined {
  const dir = join(checkout, "release");
  const names = existsSync(dir) ? readdirSync(dir).filter((name) => name.endsWith(".deb")) : [];
  return names.map((name) => join(dir, name)).toSorted((a, b) => statSync(b).mtimeMs - statSync(a).mtimeMs)[0];
}

/** Builds the checkout's Debian package, unless PATINA_DEB names one. */
export async function presentPackage(): Promise<string> {
  const given = process.env["PATINA_DEB"];
  if (given !== undefined) return given;
  await outputOf(runCommand(process.execPath, [join(CHECKOUT, "ops/dev/release/main.mjs"), "deb"]));
  return must(packageIn(CHECKOUT), "the Debian package");
}

export async function releasedPackage(): Promise<string> {
  const dir = buildRelease(LAST_RELEASE);
  const script = [process.execPath, "--input-type=module", "-e", PACK_SCRIPT];
  if (packageIn(dir) === undefined) await outputOf(runCommand("env", ["-C", dir, ...DEBIAN_TOOLCHAIN, ...script]));
  return must(packageIn(dir), `the Debian package of ${LAST_RELEASE}`);
}

/** Points a command of the manual at the bucket of `startBucket`. */
export function withOwnBucket(line: string): string {
  return line.replace("region=us-east-1", `$&&endpoint=${BUCKET_URL}`);
}

export class DebianSite {
  readonly hosts: SystemdHosts;
  readonly laptop: SystemdHost;
  /** The operator's environment. */
  readonly env: Record<string, string> = {};

  private constructor(hosts: SystemdHosts) {
    this.hosts = hosts;
    this.laptop = hosts.host("laptop");
  }

  /** The operator can log in on each host as root, and as `admin` with sudo. */
  static async start(...names: string[]): Promise<DebianSite> {
    return DebianSite.startOn({}, ...names);
  }

  static async startOn(
    software: Software & { readonly runsContainers?: boolean },
    ...names: string[]
  ): Promise<DebianSite> {
    const { suite = "bookworm", packages = [], installable = ["haproxy", "nginx"] } = software;
    const system = { ...software, isBare: true, suite, packages: ["openssh-server", "sudo", ...packages], installable };
    const site = new DebianSite(await SystemdHosts.start(["laptop", ...names], system));
    onTestFinished(async () => site.hosts.stop(), SETTLES_WITHIN_MS);
    const addUser = (name: string): string =>
      `useradd --create-home ${name} && echo '${name} ALL=NOPASSWD: ALL' >/etc/sudoers.d/${name}`;
    await site.laptop.run(addUser(OPERATOR));
    const key = await site.run(`ssh-keygen -q -t ed25519 -N '' -f ~/.ssh/id_ed25519 && cat .ssh/id_ed25519.pub`);
    await site.run("echo StrictHostKeyChecking accept-new >.ssh/config");
    for (const name of names)
      await site
        .host(name)
        .run(`${addUser("admin")}\nmkdir -p {/root,/home/admin}/.ssh && tee {/root,/home/admin}/.ssh/authorized_keys`, {
          input: key,
        });
    return site;
  }

  host(name: string): SystemdHost {
    return this.hosts.host(name);
  }

  /** Opens a page whose `patina` commands the operator runs. */
  open(page: string): Runbook {
    return new Runbook(page, async (...words) => this.attempt(`patina ${words.join(" ")}`));
  }

  /** Copies a program from this computer's PATH, and returns its path on the hosts. */
  shareProgram(name: string): string {
    return this.hosts.share(execFileSync("sh", ["-c", `command -v ${name}`], { encoding: "utf8" }).trim());
  }

  /** Serves the manual's `my-bucket` with MinIO on the operator's computer, and exports its keys in the operator's shell. */
  async startBucket(keys: { AWS_ACCESS_KEY_ID: string; AWS_SECRET_ACCESS_KEY: string }): Promise<void> {
    const env = {
      MINIO_ROOT_USER: keys.AWS_ACCESS_KEY_ID,
      MINIO_ROOT_PASSWORD: keys.AWS_SECRET_ACCESS_KEY,
      MINIO_UPDATE: "off",
      HOME: "/root",
    };
    const passed = Object.keys(env).map((name) => `--setenv ${name}`);
    const minio = `${this.shareProgram("minio")} server /srv/s3`;
    await this.laptop.run(`mkdir -p /srv/s3/my-bucket && systemd-run ${passed.join(" ")} ${minio}`, { env });
    await this.eventually(`curl -fsS ${BUCKET_URL}/minio/health/cluster`);
    Object.assign(this.env, keys);
  }

  /** Runs a line in the operator's shell. */
  async attempt(line: string, input = ""): Promise<CommandResult> {
    return this.laptop.attempt(line, { user: OPERATOR, env: this.env, input });
  }

  async run(line: string, input = ""): Promise<string> {
    const { status, stdout, stderr } = await this.attempt(line, input);
    expectThat(status === 0, `${line}: exit ${status}\n${stdout}${stderr}`);
    return stdout;
  }

  /** Repeats a line until it succeeds with such an output, and returns that. */
  async eventually(line: string, output = /^/): Promise<string> {
    let last: CommandResult = { status: 1, stdout: "", stderr: "" };
    const succeeds = async (): Promise<boolean> =>
      (last = await this.attempt(line)).status === 0 && output.test(last.stdout);
    await until(() => `${line}: ${last.stdout}${last.stderr}`, succeeds, SETTLES_WITHIN_MS);
    return last.stdout;
  }

  /** Keeps requesting `url` from the operator's computer, whose shell expands it for each request. */
  async expectNoFailedRequest(url: string, during: () => Promise<void>): Promise<void> {
    await this.run("touch asking");
    const asking = this.attempt(
      `while [ -e asking ]; do curl -s -m 20 -o /dev/null -w '%{http_code}\\n' "${url}" || true; sleep 0.2; done`,
    );
    await during();
    await this.run("rm asking");
    const statuses = (await asking).stdout.trim().split("\n");
    console.log(`${statuses.length} requests`);
    const failures = statuses.filter((status) => status !== "200");
    expectThat(failures.length === 0, `${failures.length} requests failed, with the statuses ${failures.join(", ")}`);
  }

  /** Each agent runs as its own user, who can read that agent's key and none of the other agent's private files. */
  async expectSeparated(name: string, region: string): Promise<void> {
    const host = this.host(name);
    for (const [user, unit, own, other] of [
      ["patina", `patina-regional@${region}`, region, "global"],
      ["patina-router", "patina-global", "global", region],
    ] as const) {
      const owner = await host.run(`stat -c %U /proc/$(systemctl show --value -p MainPID ${unit})`);
      expectThat(owner.trim() === user, `${unit} runs as ${owner}`);
      const others = await host.run(
        `find /etc/patina/${other}.* /etc/patina/tls/${other}/* /var/lib/patina/${other} ! -name '*.crt'`,
      );
      expectThat(/member\.key[^]*api\.sock/.test(others), `${other} lacks its key or its socket: ${others}`);
      const key = `/etc/patina/tls/${own}/member.key\n`;
      const readable = `runuser -u ${user} -- sh -c 'while read -r path; do [ ! -r "$path" ] || echo "$path"; done'`;
      const found = await host.run(readable, { input: key + others });
      expectThat(found === key, `${user} must read only its own key, but can read: ${found}`);
    }
  }
}

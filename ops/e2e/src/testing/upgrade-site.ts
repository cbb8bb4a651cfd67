/** Three Debian hosts that run the last release's package, and the packages and traffic with which an upgrade is tried. */
import { must } from "@patina/base";
import { type CommandResult, expectThat, manualBlocks } from "@patina/testkit";
import { DebianSite, OPERATOR, presentPackage, releasedPackage } from "./debian-site.ts";
import { firstFile } from "./first-steps.ts";

export const HOSTS = ["iad-1", "iad-2", "iad-3"] as const;
export const STORE = "/mnt/shared/patina";

/**
 * Each round sends a request through the proxy, looks the app up at a worker and at a router, and writes a row. Like any
 * client, it tries the next agent only if one does not respond or is not ready. Every other error is a failure.
 */
const TRAFFIC = `ask() {
  cluster=$1 port=$2 path=$3; shift 3
  for step in 0 1 2; do
    status=$(curl -s -m 20 -o answer -w '%{http_code}' --cacert patina-fleet/authorities/$cluster/ca.crt \\
      -H "Authorization: Bearer $(cat $cluster.token)" "$@" https://iad-$(((round + step) % 3 + 1)).internal:$port$path) || continue
    [ $status != 200 ] || return 0
    grep -q not-ready answer || break
  done
  return 1
}
resolve() { ask $1 $2 /v1/apps/hello/endpoints && [ $(grep -o '"health":"passing"' answer | wc -l) = 2 ]; }
report() { what=$1; shift; : >answer; if "$@"; then echo "ok $what"; else echo "FAILED $what at $(date +%T): $(cat answer)"; fi; }
for ((round = 0; ; round++)); do
  [ -e asking ] || break
  report proxy curl -fsS -m 20 -o /dev/null --stderr answer http://iad-1.internal:8000/
  report worker resolve iad 8080
  report router resolve global 8081
  report "write w-$round" ask iad 8080 /v1/transactions --json "[\\"INSERT OR REPLACE INTO machines (id, app) VALUES ('w-$round', 'rows')\\"]"
  sleep 0.2
done`;

/** Patina's version in the name of a package's file. */
export function versionOf(file: string): string {
  return must(/_([\d.]+)-/.exec(file)?.[1], `a version in ${file}`);
}

let built: Promise<string> | undefined;

export class UpgradeSite {
  readonly site: DebianSite;
  /** The packages' files in the operator's directory, under the names that the build gives them. */
  readonly released: string;
  readonly present: string;

  private constructor(site: DebianSite, released: string, present: string) {
    this.site = site;
    this.released = released;
    this.present = present;
  }

  /** The last release sets the fleet up. The workstation then gets the present command. */
  static async start({ hasRouters }: { hasRouters: boolean }): Promise<UpgradeSite> {
    const files = [await releasedPackage(), await (built ??= presentPackage())];
    const site = await DebianSite.start(...HOSTS);
    const copy = async (file: string): Promise<string> =>
      site.run(`name=$(dpkg-deb --show --showformat 'patina_\${Version}_\${Architecture}.deb' ${file})
        cp ${file} $name && printf %s $name`);
    const [released = "", present = ""] = await Promise.all(files.map(async (it) => copy(site.hosts.share(it))));
    const [onHost = "", onLaptop, once] = manualBlocks("operate/backups#Using a shared directory", "sh");
    await site.laptop.run(`${onLaptop}${once}`, { env: { OPERATOR } });
    await site.run(`sudo apt-get install -y ./${released}
      patina fleet init --region iad ${hasRouters ? "" : "--standalone"} --checkpoints file://${STORE} --dns 8600 --register '--services /etc/patina/services'`);
    for (const name of HOSTS) {
      await site.host(name).run(onHost);
      await site.run(`patina fleet add ${name} --region iad --address ${name}.internal --install ./${released}`);
    }
    if (hasRouters) {
      for (const n of [1, 2, 3])
        await site.run(`patina fleet add router-${n} --global --address iad-${n}.internal --ssh`);
      await site.run("patina fleet renew --ssh");
    }
    await site.run(`sudo apt-get install -y ./${present}`);
    await site.eventually("patina status");
    return new UpgradeSite(site, released, present);
  }

  async upgrade(...args: string[]): Promise<CommandResult> {
    const result = await this.site.attempt(`patina fleet upgrade ${args.join(" ")}`);
    console.log(`$ patina fleet upgrade ${args.join(" ")}\n${result.stderr}${result.stdout}exit ${result.status}`);
    return result;
  }

  /** Starts an upgrade, and runs the shell's `strike` once it has printed `line`. `$job` is the command's process group. */
  async upgradeUntil(file: string, line: string, strike: string): Promise<CommandResult> {
    const result = await this.site.attempt(`set -m; : >log
      patina fleet upgrade ${file} 2>log & job=$!
      until grep -qF '${line}' log || ! kill -0 $job; do sleep 0.1; done
      ${strike} || true
      status=0; wait $job || status=$?; cat log >&2; exit $status`);
    console.log(`$ patina fleet upgrade ${file}, struck at "${line}"\n${result.stderr}exit ${result.status}`);
    return result;
  }

  /** Builds a variant of the present package. `edit` runs in its unpacked tree. */
  async variant(name: string, edit: string): Promise<string> {
    await this.site.run(`dpkg-deb --raw-extract ${this.present} tree
      (cd tree && ${edit} && find lib usr -type f -print0 | sort -z | xargs -0 md5sum >DEBIAN/md5sums)
      dpkg-deb --root-owner-group -Zgzip -z1 --build tree ${name}.deb && rm -r tree`);
    return `${name}.deb`;
  }

  /** Builds a package in which the programs of these tiers exit at their start. */
  async brokenIn(...tiers: ("global" | "regional")[]): Promise<string> {
    const programs = tiers.map((tier) => `usr/lib/patina/package/${tier}/bundle/main.js`).join(" ");
    return this.variant(`broken-${tiers[0]}`, `echo 'throw new Error("planted fault")' | tee ${programs}`);
  }

  /** The installed files, and the run of each unit. It changes with any installation or restart. */
  async stateOf(name: string): Promise<string> {
    return this.site.host(name).run(`ls /usr/lib/patina; readlink /usr/lib/patina/current
      systemctl show -p Id -p InvocationID patina-global patina-{regional,register,drain}@iad`);
  }

  async states(names: readonly string[] = HOSTS): Promise<string[]> {
    return Promise.all(names.map(async (name) => this.stateOf(name)));
  }

  /** Reads the version from the files that each unit's process runs. */
  async expectVersion(file: string, units: string, names: readonly string[] = HOSTS): Promise<void> {
    const version = `"version": "${versionOf(file)}"`;
    for (const name of names)
      await this.site.host(name).run(`for unit in ${units}; do
        grep -F '${version}' $(dirname $(readlink /proc/$(systemctl show --value -p MainPID $unit)/exe))/package.json
      done`);
  }

  /** Two hosts serve the app `hello`, and the third runs the proxy of the first steps. */
  async serveHello(): Promise<void> {
    const { site } = this;
    for (const name of ["iad-2", "iad-3"])
      await site.host(name).run("cat >hello.toml && apt-get install -y nginx && mv hello.toml /etc/patina/services/", {
        input: firstFile("toml"),
      });
    await site.host("iad-1").run("apt-get install -y haproxy");
    await site.host("iad-1").run("cat >/etc/haproxy/haproxy.cfg && systemctl restart haproxy", {
      input: firstFile("haproxy"),
    });
    await site.run(`patina token create --region iad --right write --name traffic >iad.token
      patina token create --global --right read --name traffic >global.token`);
    await site.eventually("patina apps resolve hello", /(started +iad-[23][^]*){2}/);
    await site.eventually("curl -fsS http://iad-1.internal:8000/");
    await site.eventually("patina verify --all");
  }

  /** Fails if any request fails, or if a worker lacks an acknowledged row afterwards. */
  async underTraffic(during: () => Promise<void>): Promise<void> {
    const { site } = this;
    await site.run("touch asking");
    const asking = site.attempt(TRAFFIC);
    try {
      await during();
    } finally {
      await site.run("rm asking");
    }
    const { status, stdout, stderr } = await asking;
    expectThat(status === 0, `the traffic has stopped early: ${stderr}`);
    const lines = stdout.trim().split("\n");
    const written = lines.flatMap((line) => /^ok write (.+)/.exec(line)?.[1] ?? []);
    console.log(`${lines.length} requests, including ${written.length} acknowledged writes`);
    const failures = lines.filter((line) => !line.startsWith("ok "));
    expectThat(failures.length === 0, failures.join("\n"));
    expectThat(written.length > 0, "nothing was written");
    await site.eventually("patina verify --all");
    const query = `curl -fsS --unix-socket /var/lib/patina/iad/api.sock --json '"SELECT id FROM machines"' http://localhost/v1/queries`;
    for (const name of HOSTS) {
      const rows = await site.host(name).run(query);
      const lost = written.filter((id) => !rows.includes(`"${id}"`));
      expectThat(lost.length === 0, `${name} lacks ${lost.join(", ")}`);
    }
  }
}

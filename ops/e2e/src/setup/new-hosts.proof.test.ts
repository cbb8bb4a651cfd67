/**
 * Follows the README as printed, with real Docker and the built Debian package, and then the manual's answers to a new
 * operator's questions. The hosts have no network, so the image `nginx` is a small web server.
 */
import { must } from "@patina/base";
import { needs, needsAll } from "@patina/base/testing";
import { manualBlocks, needsSystemdHosts, type Runbook } from "@patina/testkit";
import { expect, test } from "vitest";
import { DebianSite, presentPackage, SETTLES_WITHIN_MS, withOwnBucket } from "../testing/debian-site.ts";

const NEEDS = needsAll(needs("minio", "prometheus", "dpkg-shlibdeps"), needsSystemdHosts());
const SOFTWARE = { packages: ["docker.io", "busybox-static", "bind9-dnsutils"], installable: [], runsContainers: true };
const KEYS = { AWS_ACCESS_KEY_ID: "new-hosts", AWS_SECRET_ACCESS_KEY: "a-secret-of-the-test" };
const SETTLED = { timeout: SETTLES_WITHIN_MS, interval: 500 };
const IMPORT_IMAGE = `mkdir image && cp /bin/busybox image && echo hello >image/index.html
tar --create --directory image . | docker import --change 'CMD ["/busybox", "httpd", "-f"]' - nginx`;
const OWN_PORTS_NOTE = "in use by the agent";

let site: DebianSite;

const readme = (section: string): Runbook => site.open(`../../README#${section}`);

function commandOn(page: Runbook, command: string): string {
  return must(
    page.left.find((it) => it.startsWith(command)),
    `the command ${command}`,
  );
}

/** Repeats the page's next command as root on the workstation, until it prints what the page shows. */
async function read(page: Runbook, command: string): Promise<string> {
  const line = page.take(command);
  let printed = "";
  const attempt = async (): Promise<number> => {
    const result = await site.laptop.attempt(line);
    printed = result.stdout;
    page.checkOutput(result);
    return result.status;
  };
  await expect.poll(attempt, SETTLED).toBe(0);
  return printed;
}

async function untilHealthy(agents: number): Promise<void> {
  await site.eventually("patina status --fail-on warning", new RegExp(`iad +${agents} of ${agents}`));
}

/** Returns the command that starts the container. */
async function trySampleFleet(): Promise<string> {
  await site.laptop.run(`${IMPORT_IMAGE}\nsystemd-run --unit sample --same-dir patina dev`);
  await site.eventually("sudo journalctl --unit sample", /ready in/);
  const page = readme("Find a container by name");
  page.take("export PATH");
  const container = page.take("docker run");
  await site.laptop.run(container);
  await site.laptop.run(
    `systemd-run --unit registrar --same-dir --setenv HOME ${page.take("patina register").replace(/ &$/, "")}`,
  );
  const dig = must(page.left[0], "the lookup");
  expect(await read(page, "dig")).toBe("127.0.0.1\n0 65280 8000 ip-7f000001.patina.internal.\n");

  const jobs = readme("Operate, resolve and restore");
  await read(jobs, "patina status");
  expect(await site.laptop.run(must(jobs.left[0], "the lookup").replace("hello", "ads-126"))).toContain('"iad"');
  for (const command of ["curl", "patina checkpoint create", "patina region rollback"]) await read(jobs, command);

  await site.laptop.run("docker rm --force $(docker ps --quiet)");
  await site.eventually(dig, /^$/);
  await site.laptop.run("systemctl stop registrar sample");
  return container;
}

async function setUpHosts(): Promise<void> {
  await site.host("iad-3").run("systemd-run busybox httpd -f -p 8080");
  const lines = readme("Set up three hosts").left;
  for (const line of lines.slice(0, -1)) await site.run(withOwnBucket(line));
  const refused = await site.attempt(must(lines.at(-1), "the last host"));
  expect(refused.status).not.toBe(0);
  expect(refused.stderr).toContain("with --api-port");
  await followPortSteps("--api-port 9080");
  await untilHealthy(3);
  expect(await site.host("iad-3").run("patina config check /etc/patina/iad.toml")).not.toContain(OWN_PORTS_NOTE);
}

async function followPortSteps(flags: string): Promise<void> {
  for (const line of site.open("../guide/operate/install#If a port is taken").left) {
    const { status, stderr } = await site.attempt(line.replace("--api-port 9080", flags));
    expect(status, stderr).toBe(0);
    expect(stderr).not.toContain(OWN_PORTS_NOTE);
  }
}

async function expectListedEverywhere(hosts: readonly string[]): Promise<void> {
  const { ip } = site.host("iad-3");
  for (const name of hosts)
    await site.eventually(`dig @${name}.internal -p 8600 +short hello.patina.internal`, new RegExp(`^${ip}\n$`));
  expect(await site.run(`curl -fsS http://${ip}:8000/`)).toBe("hello\n");
}

async function lookUpOverHttp(): Promise<void> {
  const page = site.open("../guide/use/lookups#Finding where to connect");
  for (const command of ["patina token create", "cp"]) await site.run(commandOn(page, command));
  const withToken = commandOn(page, "curl -s --cacert");
  expect(await site.run(withToken)).toContain('"port":8000');
  expect(await site.run(withToken.replace(/-H "[^"]*"/, "-w '%{http_code}'"))).toMatch(/401$/);
  expect(await site.host("iad-1").run(commandOn(page, "curl -s --unix-socket"))).toContain('"port":8000');
}

async function scrape(): Promise<void> {
  const section = "operate/monitoring#Prometheus and Grafana";
  const page = site.open(`../guide/${section}`);
  for (const command of ["patina token create", "cp"]) await site.run(page.take(command));
  const [agents = "", sample = ""] = manualBlocks(section, "yaml");
  const access = agents.match(/(tls_config|authorization): .*/g)?.map((line) => `\n        ${line}`) ?? [];
  const apps = sample
    .slice(sample.indexOf("  - job_name: apps"), sample.indexOf("  - job_name: patina"))
    .replace(/http:\/\/127.0.0.1:7101(.*)/, `https://iad-1.internal:8080$1${access.join("")}`);
  const config = `global: { scrape_interval: 1s }\n${agents.replace("iad-3.internal:8080", "iad-3.internal:9080")}${apps}`;
  const discovery = "echo 'prometheus.discovery = true' >/etc/patina/iad.local.toml";
  await site.host("iad-1").run(`${discovery} && systemctl reload patina-regional@iad`);
  await site.run("sudo install -D -t /etc/prometheus iad.token iad.crt && sudo tee /etc/prometheus/all.yml", config);
  const prometheus = `${site.shareProgram("prometheus")} --config.file /etc/prometheus/all.yml`;
  await site.laptop.run(`systemd-run --unit prometheus ${prometheus}`);
  const query = "curl -fsS http://127.0.0.1:9090/api/v1/query --data-urlencode";
  await site.eventually(`${query} 'query=sum(patina_synced)'`, /"3"\]/);
  const errors = "sudo journalctl --unit prometheus --grep 'level=(error|ERROR)' | tail -n 1";
  await site.eventually(`${query} query=up; ${errors} || true`, /"app":"hello",[^}]*"worker":"iad-3"/);
}

/** Prints the figures of "Ports and sizing" for a whole host. */
async function printMemory(): Promise<void> {
  const script = `for unit in patina-regional@iad patina-register@iad; do
    for pid in $(cat /sys/fs/cgroup$(systemctl show --value -p ControlGroup $unit)/cgroup.procs); do
      echo $unit $(grep -z '[.]js$' /proc/$pid/cmdline | xargs -0 basename) $(grep -E '^[RP]ss:' /proc/$pid/smaps_rollup)
    done
  done`;
  for (const name of ["iad-1", "iad-2", "iad-3"]) console.log(`${name}\n${await site.host(name).run(script)}`);
}

/** The host has the same ports after a `join` without the flags. */
async function enrolOnOtherPorts(): Promise<void> {
  await site.run("patina fleet add iad-3 --region iad --address iad-3.internal --signer --ssh");
  const token = await site.run("patina fleet token --region iad");
  const host = site.host("iad-4");
  const variables = Object.entries(KEYS).map(([name, value]) => `${name}=${value}\n`);
  await host.run("apt-get install -y /mnt/shared/patina_*.deb && systemd-run busybox httpd -f -p 8080");
  await host.run("install -m 600 -D /dev/stdin /etc/patina/iad.env <<<$(cat)", { input: variables.join("") });
  const join = "patina join https://iad-3.internal:9080 --token-file -";
  await host.run(`${join} --api-port 9180 --gossip-port 9146`, { input: token });
  await host.run(join, { input: token });
  expect(await host.run("ss -Hltn 'sport = 9180 or sport = 9146' | wc -l")).toBe("2\n");
}

test(
  "a new operator finds a container by name, and secures three hosts",
  { ...NEEDS, timeout: 1_200_000 },
  async () => {
    const deb = await presentPackage();
    site = await DebianSite.startOn(SOFTWARE, "iad-1", "iad-2", "iad-3", "iad-4");
    await site.run(`cp ${site.hosts.share(deb)} . && sudo apt-get install -y ./patina_*.deb`);
    const container = await trySampleFleet();

    await site.startBucket(KEYS);
    await setUpHosts();
    await site.host("iad-3").run(`${IMPORT_IMAGE}\n${container}`);
    await expectListedEverywhere(["iad-1", "iad-2", "iad-3"]);
    await lookUpOverHttp();
    await site.run("patina checkpoint create && patina verify --region iad");
    await printMemory();
    await scrape();

    await followPortSteps("--gossip-port 9946");
    await untilHealthy(3);
    await enrolOnOtherPorts();
    await expectListedEverywhere(["iad-1", "iad-2", "iad-3", "iad-4"]);
    await site.run("patina verify --region iad");
  },
);

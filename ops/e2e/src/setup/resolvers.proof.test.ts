/** Follows the section on DNS for hosts as printed, with the real systemd-resolved, dnsmasq and Docker on a host with the real units. */
import { manualBlocks, needsSystemdHosts, type SystemdHost, SystemdHosts } from "@patina/testkit";
import { expect, onTestFinished, test } from "vitest";

/** The first run downloads Debian. */
const LONG = { ...needsSystemdHosts(), timeout: 1_200_000 };
const SOON = { timeout: 60_000, interval: 1000 };
const RESOLVERS = ["systemd-resolved", "dnsmasq"];
const SOFTWARE = {
  packages: ["bind9-dnsutils", "busybox-static", "dnsmasq-base", "docker.io"],
  installable: RESOLVERS,
};
/** The network's own DNS server has the address that the page names, and knows one other name. */
const [UPSTREAM, OTHER_NAME, OTHER_ADDRESS] = ["10.0.0.2", "www.example.test", "192.0.2.80"];

async function workerWith(resolver: string): Promise<SystemdHost> {
  const hosts = await SystemdHosts.start(["iad-1", "upstream"], { ...SOFTWARE, runsContainers: true });
  onTestFinished(async () => hosts.stop());
  await hosts.host("upstream").run(`ip address add ${UPSTREAM}/24 dev host0
    systemd-run dnsmasq --keep-in-foreground --no-resolv --local=/#/ --host-record=${OTHER_NAME},${OTHER_ADDRESS}`);
  const host = hosts.host("iad-1");
  await host.run(String.raw`printf 'Address=10.0.0.3/24\nDNS=${UPSTREAM}\n' >>/etc/systemd/network/10-host0.network
    networkctl reload
    apt-get install --yes ${resolver}
    patina fleet init --region iad --standalone
    patina fleet add iad-1 --region iad --address ${host.address}
    patina join iad-1.machine
    patina exec --fleet patina-fleet --region iad "INSERT INTO machines (id, app, state, address) VALUES ('m', 'hello', 'started', '10.0.0.7:80')"
    mkdir -p image/bin && cp /bin/busybox image/bin/nslookup
    tar --create --directory image . | docker import - busybox`);
  return host;
}

/** Runs the commands for one resolver, and compares the output where the page shows it. */
async function follow(host: SystemdHost, resolver: string): Promise<void> {
  for (const block of manualBlocks("use/lookups#Setting up DNS on a host", "(?:sh|console)")) {
    if (RESOLVERS.some((other) => other !== resolver && block.includes(`restart ${other}`))) continue;
    const [, command, shown] = /^\$ (.*)\n([^]*)/.exec(block) ?? [];
    if (command === undefined) await host.run(block);
    else await expect.poll(async () => host.run(command), SOON).toBe(shown);
  }
}

async function expectContainersToResolve(host: SystemdHost): Promise<void> {
  for (const network of ["bridge", "own"]) {
    const lookUp = async (name: string): Promise<string> =>
      host.run(`docker run --rm --network ${network} busybox nslookup -type=a ${name}`);
    await expect.poll(async () => lookUp("hello.patina.internal"), SOON).toContain("10.0.0.7");
    expect(await lookUp(OTHER_NAME)).toContain(OTHER_ADDRESS);
  }
}

test.for(RESOLVERS)(
  "with %s, a host and its containers resolve Patina's names and all others",
  LONG,
  async (resolver) => {
    const host = await workerWith(resolver);
    await follow(host, resolver);
    expect(await host.run("dig +short @127.0.0.1 -p 8600 hello.patina.internal")).toBe("10.0.0.7\n");
    expect(await host.run("dig +short hello.patina.internal SRV")).toMatch(/^\d+ \d+ 80 /);
    expect(await host.run("getent hosts hello.service.consul")).toContain("10.0.0.7");
    for (const name of ["absent.patina.internal", "absent.example.test"])
      expect(await host.run(`dig ${name}`)).toContain("NXDOMAIN");
    await host.run("docker network create own");
    await expectContainersToResolve(host);

    // At a boot, the resolver starts before Docker's bridge exists.
    await host.reboot();
    await expectContainersToResolve(host);

    await host.run("systemctl stop patina-regional@iad");
    expect(await host.run(`getent hosts ${OTHER_NAME}`)).toContain(OTHER_ADDRESS);
    await expect.poll(async () => (await host.attempt("getent hosts hello.patina.internal")).stdout, SOON).toBe("");
    await host.run("systemctl start patina-regional@iad");
    await expect.poll(async () => host.run("getent hosts hello.patina.internal"), SOON).toContain("10.0.0.7");

    await host.run(
      "sed -i s/127.0.0.1:8600/127.0.0.2:53/ /etc/patina/iad.local.toml && systemctl reload patina-regional@iad",
    );
    await expect.poll(async () => host.run("dig +short @127.0.0.2 hello.patina.internal"), SOON).toBe("10.0.0.7\n");
  },
);
